# Validator number I of the network: its key is nodekey-I, its peers are the other Services.
set -eu
i=${HOSTNAME##*-}
if [ -f /data/chain.rlp ]; then # GoQuorum's export; an interrupted import continues
  besu --profile=ENTERPRISE --data-path=/data --genesis-file=/config/genesis.json --node-private-key-file=/keys/nodekey-"$i" \
    blocks import --from=/data/chain.rlp
  rm /data/chain.rlp
elif [ -d /data/geth/chaindata ] && [ ! -d /data/database ]; then
  echo "This volume has the chain of GoQuorum: set the client to goquorum, and export it as in docs/reference/cluster-versions.md." >&2
  exit 1
fi
# The profile ENTERPRISE has free gas, all old states, and a transaction pool that accepts senders without funds.
# The NetworkPolicy limits the peers. Besu's allow-list compares only addresses, and pods don't have those of their Services.
# Without --Xdns-update-enabled, Besu exits if a peer's name is still unknown; with it, it would never find that peer.
# Voting is possible only through the WebSocket port, which only this pod can reach. Functions use the HTTP port.
exec besu --profile=ENTERPRISE --data-path=/data --genesis-file=/config/genesis.json --node-private-key-file=/keys/nodekey-"$i" \
  --network-id="$CHAIN_ID" --discovery-enabled=false --nat-method=NONE --Xdns-enabled=true --static-nodes-file=/config/static-nodes.json \
  --p2p-port=30303 --rpc-http-enabled --rpc-http-host=0.0.0.0 --rpc-http-port=8545 --host-allowlist='*' \
  --rpc-http-api=ETH,NET,WEB3 --rpc-ws-enabled --rpc-ws-host=127.0.0.1 --rpc-ws-port=8546 --rpc-ws-api=QBFT

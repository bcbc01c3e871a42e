"""Trains on examples/digits with DistributedDataParallel, and continues from its checkpoint. run.sh starts it."""

import argparse
import json
import os
from pathlib import Path

import pandas
import torch
from torch import distributed, nn

parser = argparse.ArgumentParser()
parser.add_argument("--epochs", type=int, default=20)
epochs = parser.parse_args().epochs

has_gpus = torch.cuda.is_available()
device = torch.device(f"cuda:{os.environ['LOCAL_RANK']}" if has_gpus else "cpu")
distributed.init_process_group("nccl" if has_gpus else "gloo")
rank, processes = distributed.get_rank(), distributed.get_world_size()

table = pandas.read_csv(Path(os.environ["SM_CHANNEL_TRAIN"], "digits.csv"))
pixels = torch.tensor(table.iloc[:, :64].to_numpy(), dtype=torch.float32, device=device)
digits = torch.tensor(table.iloc[:, 64].to_numpy(), device=device)
network = nn.Sequential(nn.Linear(64, 128), nn.ReLU(), nn.Linear(128, 10)).to(device)
optimiser = torch.optim.Adam(network.parameters())

checkpoint, done = Path("checkpoint.pt"), 0
if checkpoint.exists():
    state = torch.load(checkpoint, map_location=device)
    network.load_state_dict(state["network"])
    optimiser.load_state_dict(state["optimiser"])
    done = state["epoch"]

parallel = nn.parallel.DistributedDataParallel(network)
for epoch in range(done + 1, epochs + 1):
    order = torch.randperm(len(pixels), generator=torch.Generator().manual_seed(epoch))
    for batch in order.chunk(20):
        share = batch[rank::processes]
        optimiser.zero_grad()
        loss = nn.functional.cross_entropy(parallel(pixels[share]), digits[share])
        loss.backward()
        optimiser.step()
    if rank == 0:
        print(json.dumps({"epoch": epoch, "loss": loss.item()}))
        torch.save({"network": network.state_dict(), "optimiser": optimiser.state_dict(), "epoch": epoch}, "unfinished")
        Path("unfinished").rename(checkpoint)

if rank == 0:
    torch.save(network.state_dict(), Path(os.environ["SM_MODEL_DIR"], "network.pt"))
distributed.destroy_process_group()

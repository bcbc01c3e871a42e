// An OpenID Connect issuer as teams have one (the certified oidc-provider): `node issuer.mjs PORT`.
// Everybody who signs in is in the groups of the query parameter of the issuer's test page /approve/USER/GROUP,GROUP.
import Provider from "oidc-provider";

const port = Number(process.argv[2]);
const issuer = `http://127.0.0.1:${port}`;
const groups = new Map();
const provider = new Provider(issuer, {
  clients: [
    {
      client_id: "polyshare",
      token_endpoint_auth_method: "none",
      grant_types: ["urn:ietf:params:oauth:grant-type:device_code", "refresh_token"],
      response_types: [],
      redirect_uris: [],
    },
  ],
  features: {
    deviceFlow: { enabled: true },
    devInteractions: { enabled: false },
    resourceIndicators: {
      enabled: true,
      defaultResource: () => "urn:polyshare",
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({ scope: "", audience: "registry", accessTokenFormat: "jwt", accessTokenTTL: 62 }),
    },
  },
  extraTokenClaims: (_, token) => ({ groups: groups.get(token.accountId) }),
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id }) }),
  rotateRefreshToken: true,
});
// In place of pages with forms: the person at the browser approves the device.
provider.use(async (ctx, next) => {
  const [, approve, code, user, named] = ctx.path.split("/");
  if (approve !== "approve") return next();
  const device = await provider.DeviceCode.findByUserCode(code.replaceAll("-", ""));
  const grant = new provider.Grant({ accountId: user, clientId: device.clientId });
  grant.addOIDCScope("openid offline_access");
  groups.set(user, named.split(","));
  Object.assign(device, { accountId: user, grantId: await grant.save(), scope: "openid offline_access" });
  Object.assign(device, { resource: "urn:polyshare", claims: {}, authTime: Math.floor(Date.now() / 1000) });
  await device.save();
  ctx.body = "approved";
});
process.stdin.resume().on("end", () => process.exit()); // whoever started it has ended or closed it
provider.listen(port, "127.0.0.1", () => console.log("ready"));

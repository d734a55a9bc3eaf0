// An organisation's OpenID Connect provider on loopback: npm's oidc-provider, with a login page that asks for a name only.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

export const CLIENT = { id: "quorate-console", secret: "a secret: with & signs" };

/** Other names that the provider sends for accounts. */
export const ALIASES = {};

const LOGIN_PAGE = `<!doctype html><title>Provider</title>
  <form method="post"><label>Account <input name="account"></label><button>Continue</button></form>`;

/** A new signing key for RS256 or ES256. */
export function newKey(alg) {
  const pair = alg === "RS256" ? ["rsa", { modulusLength: 2048 }] : ["ec", { namedCurve: "P-256" }];
  return { ...generateKeyPairSync(...pair).privateKey.export({ format: "jwk" }), alg, kid: randomUUID() };
}

/**
 * @param tls its `cert` and `key`
 * @param origins of the consoles
 * @param accounts the groups of each, by name
 */
export async function startProvider(tls, origins, accounts) {
  let answer;
  const server = createServer(tls, (request, response) => {
    if (!control.intercept?.(request, response)) answer(request, response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const control = {
    /** Another site than the consoles at localhost, as in production. */
    issuer: `https://127.0.0.1:${server.address().port}`,
    /** Sees each request first, and returns true if it has dealt with it. */
    intercept: null,
    /** Starts again with this key. Unless `claimsInToken`, the name and the groups are only in the user info. */
    restart(key, claimsInToken = false) {
      const provider = new Provider(control.issuer, configuration(key, claimsInToken, origins, accounts));
      const usual = provider.callback();
      answer = (request, response) =>
        request.url.startsWith("/interaction/") ? logIn(provider, request, response) : usual(request, response);
    },
    end() {
      server.closeAllConnections();
      server.close();
    },
  };
  control.restart(newKey("RS256"));
  return control;
}

const configuration = (key, claimsInToken, origins, accounts) => ({
  clients: [
    {
      client_id: CLIENT.id,
      client_secret: CLIENT.secret,
      redirect_uris: origins.map((origin) => `${origin}/signed-in`),
      id_token_signed_response_alg: key.alg,
    },
  ],
  jwks: { keys: [key] },
  pkce: { required: () => true },
  claims: { profile: ["preferred_username"], groups: ["groups"] },
  conformIdTokenClaims: !claimsInToken,
  findAccount: (_, name) => ({
    accountId: name,
    claims: () => ({ sub: name, preferred_username: ALIASES[name] ?? name, groups: accounts[name.toLowerCase()] }),
  }),
  cookies: { keys: [randomUUID()] },
  ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
  // Its own pages load a font from the internet.
  features: { devInteractions: { enabled: false } },
  renderError(context, error) {
    context.body = JSON.stringify(error);
  },
});

async function logIn(provider, request, response) {
  if (request.method === "GET") return response.setHeader("content-type", "text/html").end(LOGIN_PAGE);
  const accountId = new URLSearchParams(await text(request)).get("account");
  if (!accountId) return provider.interactionFinished(request, response, { error: "access_denied" });
  const grant = new provider.Grant({ accountId, clientId: CLIENT.id });
  grant.addOIDCScope("openid profile groups");
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  return provider.interactionFinished(request, response, result);
}

// A terminal made of Connect's packages for Node.js and of code that is generated from the contract. It calls a running demo.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";

const { QUORATE, QUORATE_REPOSITORY, QUORATE_CA, QUORATE_GATEWAY, QUORATE_TILLS } = process.env;

const proto = `${QUORATE_REPOSITORY}/proto`;
execFileSync("node_modules/.bin/buf", ["generate", proto, "--path", `${proto}/quorate/v1`], { stdio: "inherit" });
const { Decision, DenialReason, Ration, Sessions } = await import("./generated/quorate/v1/ration_pb.js");
const { Stock } = await import("./generated/quorate/v1/stock_pb.js");

const tls = { ca: readFileSync(QUORATE_CA), servername: "gateway.quorate.internal" };

/** Enrols a new device at a site, and returns the options of its calls. */
async function logIn(sessions, site) {
  const issued = execFileSync(QUORATE, ["--output=json", "admin", "device", "code", "--site", site]);
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const raw = Buffer.from(publicKey.export({ format: "jwk" }).x, "base64url");
  const { siteCode, deviceId } = await sessions.enrollWithCode({ code: JSON.parse(issued).code, publicKey: raw });
  const { challenge } = await sessions.getChallenge({ siteCode, deviceId });
  const signature = sign(null, Buffer.concat([Buffer.from("quorate-session-v1"), challenge]), privateKey);
  const { token } = await sessions.openSession({ siteCode, deviceId, challenge, signature });
  return { headers: { authorization: `Bearer ${token}` }, timeoutMs: 20_000 };
}

/** Whether a call fails with this code and reason, which the binary detail must have too. */
const failsWith = (code, reason) => (error) => {
  assert.ok(error instanceof ConnectError, error);
  assert.deepEqual([error.code, error.metadata.get("quorate-reason")], [code, reason]);
  const info = error.details.find((detail) => detail.type === "google.rpc.ErrorInfo");
  return Buffer.from(info.value).includes(reason);
};

let customers = 0;

async function sells(options) {
  const transport = createConnectTransport(options);
  const [ration, stock] = [createClient(Ration, transport), createClient(Stock, transport)];
  const session = await logIn(createClient(Sessions, transport), "11000002");
  const citizen = { scheme: "KR-RRN", number: `900101-100000${customers++}` };
  const sale = { requestId: randomUUID(), citizen, program: "mask", quantity: 2 };

  await assert.rejects(ration.record(sale), failsWith(Code.Unauthenticated, "SESSION_MISSING"));
  const first = await ration.record(sale, session);
  assert.deepEqual([first.verdict.decision, first.verdict.remaining, first.repeatedAnswer], [Decision.GRANTED, 0, false]);
  assert.ok(first.verdict.position.logIndex > 0n && first.verdict.decidedAt.seconds > 0n);
  assert.equal((await ration.record(sale, session)).repeatedAnswer, true);

  const another = { ...sale, requestId: randomUUID(), quantity: 1 };
  const { verdict } = await ration.record(another, session);
  assert.deepEqual([verdict.decision, verdict.reason], [Decision.DENIED, DenialReason.OVER_LIMIT]);
  await assert.rejects(ration.record({ ...sale, quantity: 1 }, session), failsWith(Code.AlreadyExists, "REQUEST_ID_CONFLICT"));
  await assert.rejects(
    ration.record({ ...another, program: "tea" }, session),
    failsWith(Code.InvalidArgument, "UNKNOWN_PROGRAM"),
  );

  const undone = await ration.void({ requestId: randomUUID(), citizen, program: "mask", saleRequestId: sale.requestId }, session);
  assert.deepEqual([undone.voided, undone.remaining], [true, 2]);
  // Sales reach a site's stock a little later, but a delivery is there when it is answered.
  await stock.receiveStock({ requestId: randomUUID(), product: "mask", quantity: 10 }, session);
  const [{ product, received }] = (await stock.getStock({}, session)).products;
  assert.deepEqual([product, received], ["mask", 10n * BigInt(customers)]);
  // An empty message in both directions, which has no bytes in binary.
  await ration.waitForCapacity({}, session);
}

for (const [format, useBinaryFormat] of Object.entries({ JSON: false, binary: true })) {
  test(`it sells in ${format} over HTTP/1.1`, () =>
    sells({ baseUrl: QUORATE_GATEWAY, httpVersion: "1.1", nodeOptions: tls, useBinaryFormat }));

  test(`it sells in ${format} over HTTP/2`, async (context) => {
    const sessionManager = new Http2SessionManager(QUORATE_GATEWAY, {}, tls);
    context.after(() => sessionManager.abort());
    await sells({ baseUrl: QUORATE_GATEWAY, httpVersion: "2", sessionManager, useBinaryFormat });
  });

  test(`it sells in ${format} at the listener of the tills`, () =>
    sells({ baseUrl: QUORATE_TILLS, httpVersion: "1.1", useBinaryFormat }));
}

/** A PCCS, or somebody in between, that sends only signed data, but not the data that was requested. */
import "reflect-metadata";
import { createServer } from "node:http";
import { Extension } from "@peculiar/x509";
import { expect, test } from "vitest";
import { createCollateralStore } from "../../../node/src/tee/collateral/collateralStore.ts";
import { fetchCollateral } from "../../../node/src/tee/collateral/pccs.ts";
import { readRoot, verifyChainOfTrust } from "../../../node/src/tee/quote/chainOfTrust.ts";
import { readPck } from "../../../node/src/tee/quote/pck.ts";
import { parseQuote } from "../../../node/src/tee/quote/quote.ts";
import { signP256 } from "../../../simulator/src/keys/p256.ts";
import { issueCertificate } from "../../../simulator/src/pki/issue.ts";
import { authorities } from "../../../simulator/src/pki/party.ts";
import { catchFault } from "../../support/faults.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patience, patienceMs } from "../../support/patience.ts";
import { recordingLog } from "../../support/recorders.ts";
import { listenLocally } from "../../support/servers.ts";
import {
  createRawQuote,
  createTestPki,
  model,
  type PccsTamper,
  startPccs,
} from "./simulatedPccs.ts";

const hourMs = 3_600_000;
const pki = await createTestPki();

function createTestStore(pccsUrl: string, clockMs = () => 0) {
  return createCollateralStore({
    pccsUrl,
    root: readRoot(pki.root.der),
    directory: temporaryFolder(),
    graceMs: 0,
    refreshAfterMs: hourMs,
    fetchMsMax: 60_000,
    log: recordingLog().log,
    clockMs,
  });
}

/** In the order of `verifyBoot`: first the store, then the quote. */
async function verifyWithTamper(change: PccsTamper): Promise<unknown> {
  const { url } = await startPccs(pki, change);
  const bytes = createRawQuote(pki);
  const pck = readPck(parseQuote(bytes));
  const quote = Buffer.from(bytes).toString("hex");
  const verifying = createTestStore(url)
    .getUsable(pck, Date.now())
    .then((usable) => verifyChainOfTrust({ ...usable, quote, root: pki.root.pem }));
  return await catchFault(verifying);
}

test("a revoked platform is not accepted with another authority's revocation list", async () => {
  const revoked = (query: URLSearchParams): PccsTamper => {
    return (collateralRequest, forward) => {
      const isList = collateralRequest.query.has("ca");
      return forward({
        ...collateralRequest,
        ...(isList ? { query } : {}),
        faults: ["pck-revoked"],
      });
    };
  };
  const crlQuery = (ca: string) => new URLSearchParams({ ca, encoding: "der" });
  expect(await verifyWithTamper(revoked(crlQuery("platform")))).toMatchObject({
    code: "quote.rejected",
  });
  expect(await verifyWithTamper(revoked(crlQuery("processor")))).toEqual({
    code: "quote.unverifiable",
    reason: expect.stringContaining("for 00de57ac0000-processor, not 00de57ac0000-platform"),
  });
});

/** Genuine TCB info with these fields. Intel signs one for each model. */
function tcbInfoWith(fields: object): PccsTamper {
  return async (collateralRequest, forward) => {
    const reply = await forward(collateralRequest);
    if (!collateralRequest.path.endsWith("/tcb")) return reply;
    const { tcbInfo } = JSON.parse(String(reply.body)) as { tcbInfo: object };
    const document = JSON.stringify({ ...tcbInfo, ...fields });
    const signature = signP256(Buffer.from(document), pki.authorities.tcbSigner.secret);
    const hex = Buffer.from(signature).toString("hex");
    return { ...reply, body: `{"tcbInfo":${document},"signature":"${hex}"}` };
  };
}

test.each([
  ["model", { fmspc: "00806F050000" }],
  ["provisioning enclave", { pceId: "0001" }],
])(
  "TCB info of another %s makes a valid quote unverifiable rather than rejected",
  async (_, fields) => {
    expect(await verifyWithTamper(tcbInfoWith({}))).toBe("accepted");
    expect(await verifyWithTamper(tcbInfoWith(fields))).toMatchObject({
      code: "quote.unverifiable",
    });
  },
);

test("a stale part of the collateral does not replace a newer version, and does not block updates of the other parts", async () => {
  const clock = { ms: 0 };
  const now = { identity: new Date(), others: new Date() };
  const { state, url } = await startPccs(pki, (collateralRequest, forward) =>
    forward({
      ...collateralRequest,
      now: collateralRequest.path.endsWith("/qe/identity") ? now.identity : now.others,
    }),
  );
  const store = createTestStore(url, () => clock.ms);
  const issued = async () => {
    const { collateral } = await store.getUsable(model, Date.now());
    const parseIssueDate = (text: string) =>
      Date.parse((JSON.parse(text) as { issueDate: string }).issueDate);
    return {
      identity: parseIssueDate(collateral.qeIdentity),
      tcb: parseIssueDate(collateral.tcbInfo),
    };
  };
  const first = await issued();
  now.identity = new Date(Date.now() - 20 * 24 * hourMs);
  now.others = new Date(Date.now() + 2 * hourMs);
  clock.ms = hourMs;
  const tcb = async () => (await issued()).tcb;
  await expect.poll(tcb, patience).toBe(first.tcb + 2 * hourMs);
  expect(state.asked.filter((path) => path.includes("/qe/identity"))).toHaveLength(2);
  expect((await issued()).identity).toBe(first.identity);
});

test("a CRL URL is fetched only if it comes from the configured root certificate", async () => {
  const requestedPaths: string[] = [];
  const inside = createServer((request, response) => {
    requestedPaths.push(request.url ?? "");
    response.end("00");
  });
  const port = await listenLocally(inside);

  const named = await createRootWithCrlUrl(`http://127.0.0.1:${port}/admin/shutdown?now`);
  const { url } = await startPccs(pki, async (collateralRequest, forward) => {
    const reply = await forward(collateralRequest);
    if (collateralRequest.path.endsWith("/rootcacrl")) return { ...reply, status: 404 };
    if (!collateralRequest.path.endsWith("/qe/identity")) return reply;
    const headers = { "SGX-Enclave-Identity-Issuer-Chain": encodeURIComponent(named.pem) };
    return { ...reply, headers };
  });
  const root = readRoot(pki.root.der);
  const options = { url, timeoutMs: patienceMs };
  await expect(fetchCollateral(model, { ...options, root })).rejects.toThrow(
    "has no URL for its revocation list",
  );
  expect(requestedPaths).toEqual([]);
  await fetchCollateral(model, { ...options, root: readRoot(named.der) });
  expect(requestedPaths).toEqual(["/admin/shutdown?now"]);
});

/** A root that nobody has configured, with the URL of its revocation list. */
async function createRootWithCrlUrl(url: string) {
  const wrap = (tag: number, content: Buffer) =>
    Buffer.concat([Buffer.of(tag, content.length), content]);
  const points = wrap(0x30, wrap(0x30, wrap(0xa0, wrap(0xa0, wrap(0x86, Buffer.from(url))))));
  const { root } = authorities("nobody");
  const extensions = [new Extension("2.5.29.31", false, points)];
  return await issueCertificate(root, root, { pathLength: 1, extensions });
}

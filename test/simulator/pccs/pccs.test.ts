import { X509Certificate as NodeCertificate, verify } from "node:crypto";
import "reflect-metadata";
import { X509Certificate, X509Crl } from "@peculiar/x509";
import { getCollateral } from "@phala/dcap-qvl";
import { describe, expect, test } from "vitest";
import type { CollateralFault } from "../../../simulator/src/faults.ts";
import { validityAt } from "../../../simulator/src/pccs/documents.ts";
import { isLoopback } from "../../../simulator/src/pccs/server.ts";
import { freePort } from "../../support/processes.ts";
import { startTestSimulator } from "../support.ts";
import {
  fetchQuote,
  fetchQuoteStatus,
  readRootCertificate,
  type SimulatorWithPccs,
  setFaults,
  startWithPccs,
  verifyQuote,
} from "./support.ts";

const pckSerial = "738d5555be2f26b8299317b0c1735fb9";
const fmspc = "00DE57AC0000";
const tcbPath = `/tdx/certification/v4/tcb?fmspc=${fmspc}`;
const enclavePath = "/tdx/certification/v4/qe/identity?update=standard";

function fetchPccs(
  { pccs }: SimulatorWithPccs,
  path: string,
  init?: RequestInit,
): Promise<Response> {
  return fetch(`${pccs}${path}`, init);
}

async function fetchCrl(simulator: SimulatorWithPccs, ca: string): Promise<X509Crl> {
  const path = `/sgx/certification/v4/pckcrl?ca=${ca}&encoding=der`;
  return new X509Crl(await (await fetchPccs(simulator, path)).arrayBuffer());
}

/** The certificates in a header, issuer first. */
function parseIssuerChain(response: Response, header: string): readonly NodeCertificate[] {
  const pem = decodeURIComponent(response.headers.get(header) ?? "");
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n/g) ?? [];
  expect(blocks.join("")).toBe(pem);
  return blocks.map((block) => new NodeCertificate(block));
}

describe("the revocation list", () => {
  test.each([
    ["platform", "Simulated SGX PCK Platform CA"],
    ["processor", "Simulated SGX PCK Processor CA"],
  ])(
    "the CRL of the %s CA is signed by that CA, whose certificate chains to the root",
    async (ca, name) => {
      const simulator = await startWithPccs();
      const path = `/sgx/certification/v4/pckcrl?ca=${ca}&encoding=der`;
      const response = await fetchPccs(simulator, path);
      const [authority, root] = parseIssuerChain(response, "SGX-PCK-CRL-Issuer-Chain");
      const list = new X509Crl(await response.arrayBuffer());

      expect(response.headers.get("content-type")).toBe("application/pkix-crl");
      expect(list.issuer).toContain(name);
      expect(authority?.subject).toContain(name);
      expect(await list.verify(new X509Certificate(authority?.raw ?? ""))).toBe(true);
      expect(authority?.verify(root?.publicKey as never)).toBe(true);
      expect(root?.raw).toEqual(readRootCertificate(simulator));
      expect(list.entries).toEqual([]);
      expect(list.nextUpdate).toEqual(new Date("2049-12-31T23:59:59Z"));
    },
  );

  test("the root's revocation list is served as hex, and is signed by the root", async () => {
    const simulator = await startWithPccs();
    const text = await (await fetchPccs(simulator, "/sgx/certification/v4/rootcacrl")).text();
    const list = new X509Crl(Buffer.from(text, "hex"));
    expect(await list.verify(new X509Certificate(readRootCertificate(simulator)))).toBe(true);
    expect(list.entries).toEqual([]);
  });

  test("a revocation list is served as PEM unless DER is requested", async () => {
    const simulator = await startWithPccs();
    const pem = await (
      await fetchPccs(simulator, "/sgx/certification/v4/pckcrl?ca=platform")
    ).text();
    expect(pem).toMatch(/^-----BEGIN X509 CRL-----\n[\s\S]+\n-----END X509 CRL-----\n$/);
    expect(new X509Crl(pem).rawData).toEqual((await fetchCrl(simulator, "platform")).rawData);
  });

  test("with the pck-revoked fault, the Platform CA's CRL revokes the device, and the Processor CA's CRL stays empty", async () => {
    const simulator = await startWithPccs({ collateralFaults: ["pck-revoked"] });
    const [entry, ...others] = (await fetchCrl(simulator, "platform")).entries;
    expect(entry?.serialNumber).toBe(pckSerial);
    expect(others).toEqual([]);
    expect((await fetchCrl(simulator, "processor")).entries).toEqual([]);
  });
});

describe("a signed document", () => {
  test.each([
    ["tcbInfo", tcbPath, "TCB-Info-Issuer-Chain"],
    ["enclaveIdentity", enclavePath, "SGX-Enclave-Identity-Issuer-Chain"],
  ])(
    "the document %s is signed exactly as it is served, by a certificate that chains to the root",
    async (name, path, header) => {
      const simulator = await startWithPccs();
      const response = await fetchPccs(simulator, path);
      const [signer, root] = parseIssuerChain(response, header);
      const text = await response.text();
      const { signature, [name]: document } = JSON.parse(text);

      expect(text).toBe(`{"${name}":${JSON.stringify(document)},"signature":"${signature}"}`);
      const key = { key: signer?.publicKey as never, dsaEncoding: "ieee-p1363" as const };
      const signed = Buffer.from(JSON.stringify(document));
      expect(verify("sha256", signed, key, Buffer.from(signature, "hex"))).toBe(true);
      expect(signer?.verify(root?.publicKey as never)).toBe(true);
      expect(root?.raw).toEqual(readRootCertificate(simulator));
    },
  );

  test("a signed document is valid for thirty days from the start of the previous hour", () => {
    const now = new Date("2026-03-04T05:06:07.890Z");
    expect(validityAt(now, [])).toEqual({
      issueDate: new Date("2026-03-04T04:00:00Z"),
      nextUpdate: new Date("2026-04-03T04:00:00Z"),
    });
    expect(validityAt(now, ["expired-collateral"])).toEqual({
      issueDate: new Date("2026-01-03T04:00:00Z"),
      nextUpdate: new Date("2026-02-02T04:00:00Z"),
    });
  });
});

describe("a platform", () => {
  test("a platform with out-of-date collateral has the status OutOfDate", async () => {
    const simulator = await startWithPccs({ collateralFaults: ["out-of-date"] });
    expect(await fetchQuoteStatus(simulator, await fetchQuote(simulator))).toBe("OutOfDate");
  });

  test.each([
    ["tcb-revoked", "TCB status is invalid: Revoked"],
    ["pck-revoked", "Certificate is revoked"],
    ["expired-collateral", "CRL is expired"],
    ["not-found", "Failed to fetch PCK CRL: 404"],
    ["unavailable", "Failed to fetch PCK CRL: 503"],
  ] as const)("a platform with %s collateral is rejected", async (fault, reason) => {
    const simulator = await startWithPccs({ collateralFaults: [fault] });
    await expect(fetchQuoteStatus(simulator, await fetchQuote(simulator))).rejects.toThrow(reason);
  });

  test("a platform with a revoked certificate is rejected by a verifier that fetches the right revocation list", async () => {
    const simulator = await startWithPccs({ collateralFaults: ["pck-revoked"] });
    const quote = await fetchQuote(simulator);
    const collateral = await getCollateral(simulator.pccs, quote);
    const { rawData } = await fetchCrl(simulator, "platform");
    const complete = { ...collateral, pck_crl: Buffer.from(rawData).toString("hex") };
    expect(() => verifyQuote(readRootCertificate(simulator), quote, complete)).toThrow(
      "Certificate is revoked",
    );
  });

  test("the TCB info of an outdated platform lists the advisory that applies to it", async () => {
    const simulator = await startWithPccs({ collateralFaults: ["out-of-date"] });
    const { tcbInfo } = JSON.parse(await (await fetchPccs(simulator, tcbPath)).text());
    expect(tcbInfo.tcbLevels).toMatchObject([
      { tcb: { pcesvn: 14 }, tcbStatus: "UpToDate" },
      { tcb: { pcesvn: 13 }, tcbStatus: "OutOfDate", advisoryIDs: ["SIMULATED-SA-00001"] },
    ]);
  });
});

describe("the PCCS refuses", () => {
  test.each([
    ["/sgx/certification/v4/pckcrl?ca=other", 400, "expected platform or processor, got other"],
    ["/sgx/certification/v4/pckcrl", 400, "expected platform or processor, got null"],
    ["/sgx/certification/v4/pckcrl?ca=platform&encoding=txt", 400, "expected der or pem, got txt"],
    ["/tdx/certification/v4/tcb?fmspc=12", 400, "expected 12 hex digits, got 12"],
    ["/tdx/certification/v4/tcb?fmspc=000000000000", 404, "no model 000000000000"],
    ["/sgx/certification/v4/tcb?fmspc=00DE57AC0000", 404, "not found"],
    ["/", 404, "not found"],
  ])("the PCCS refuses the path %s", async (path, status, reason) => {
    const response = await fetchPccs(await startWithPccs(), path);
    expect(response.status).toBe(status);
    expect(await response.text()).toContain(reason);
  });

  test("the PCCS refuses requests other than GET", async () => {
    const response = await fetchPccs(await startWithPccs(), tcbPath, { method: "POST" });
    expect(response.status).toBe(405);
  });
});

describe("the fault control endpoint", () => {
  test("the fault control endpoint turns faults on and off while the PCCS serves", async () => {
    const simulator = await startWithPccs();
    const statuses: number[] = [];
    for (const faults of [[], ["unavailable"], ["not-found"], []] satisfies CollateralFault[][]) {
      await setFaults(simulator, faults);
      statuses.push((await fetchPccs(simulator, tcbPath)).status);
    }
    expect(statuses).toEqual([200, 503, 404, 200]);
  });

  test("the fault control endpoint lists the active faults, even while the PCCS is unavailable", async () => {
    const simulator = await startWithPccs({ collateralFaults: ["unavailable"] });
    expect(await (await fetchPccs(simulator, "/faults")).json()).toEqual(["unavailable"]);
  });

  test.each(["{}", "", '["debug"]', "[1]"])(
    "the fault control endpoint refuses %j, and changes nothing",
    async (body) => {
      const simulator = await startWithPccs({ collateralFaults: ["out-of-date"] });
      const response = await fetchPccs(simulator, "/faults", { method: "POST", body });
      expect(response.status).toBe(400);
      expect(await response.text()).toContain("expected a JSON array of out-of-date, tcb-revoked");
      expect(await (await fetchPccs(simulator, "/faults")).json()).toEqual(["out-of-date"]);
    },
  );

  test("the fault control endpoint is disabled by default", async () => {
    const pccs = { host: "127.0.0.1", port: await freePort(), isControlled: false };
    const { identity } = await startTestSimulator({ pccs });
    expect((await fetch(`${identity.pccs}/faults`)).status).toBe(404);
    const change = { method: "POST", body: '["unavailable"]' };
    expect((await fetch(`${identity.pccs}/faults`, change)).status).toBe(405);
  });

  test.each([
    ["127.0.0.1", true],
    ["127.8.9.1", true],
    ["::1", true],
    ["::ffff:127.0.0.1", true],
    ["10.0.0.1", false],
    ["::", false],
    ["1127.0.0.1", false],
    ["fe80::1", false],
    ["", false],
  ])("the fault control endpoint accepts requests from %j: %j", (address, taken) => {
    expect(isLoopback(address)).toBe(taken);
  });
});

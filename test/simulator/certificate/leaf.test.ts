import { createHash, X509Certificate as NodeCertificate } from "node:crypto";
import { connect, createServer } from "node:tls";
import "reflect-metadata";
import { X509Certificate } from "@peculiar/x509";
import { describe, expect, test } from "vitest";
import { encodeByteArrays } from "../../../simulator/src/certificate/extensions.ts";
import { replayRegister, runtimeEvent } from "../../../simulator/src/measurement/register.ts";
import { listenLocally } from "../../support/servers.ts";
import { fetchQuoteStatus, startWithPccs } from "../pccs/support.ts";
import { decodeAttestation } from "../quote/scale.ts";
import { appId, call, type RunningSimulator, startTestSimulator } from "../support.ts";

type TlsKey = {
  readonly key: string;
  readonly certificate_chain: readonly [string, string, string];
};

async function tlsKey(simulator: RunningSimulator, request: object): Promise<TlsKey> {
  const { status, text, body } = await call(simulator.socket, "/GetTlsKey", request);
  if (status !== 200) throw new Error(text);
  return body as TlsKey;
}

async function leafFor(request: object): Promise<X509Certificate> {
  return new X509Certificate(
    (await tlsKey(await startTestSimulator(), request)).certificate_chain[0],
  );
}

/** The content of dstack's extension `number`: the OCTET STRING inside the extension's own. */
function extension(certificate: X509Certificate, number: number): Buffer | null {
  const found = certificate.getExtension(`1.3.6.1.4.1.62397.1.${number}`);
  if (found === null) return null;
  const der = Buffer.from(found.value);
  const lengthByte = der[1] ?? 0;
  const header = lengthByte < 128 ? 2 : 2 + (lengthByte & 0x7f);
  expect(der[0]).toBe(4);
  return der.subarray(header);
}

/** Reads a MessagePack array of byte strings according to its specification. */
function byteStrings(content: Buffer): readonly Buffer[] {
  const fields: Buffer[] = [];
  let offset = 1;
  while (offset < content.length) {
    const isLong = content.readUInt8(offset) === 0xc5;
    const start = offset + (isLong ? 3 : 2);
    const length = isLong ? content.readUInt16BE(offset + 1) : content.readUInt8(offset + 1);
    fields.push(content.subarray(start, start + length));
    offset = start + length;
  }
  return fields;
}

describe("a leaf certificate", () => {
  test("a leaf certificate has an empty name, no key usage and ten years of validity by default", async () => {
    const leaf = await leafFor({});
    expect(leaf.subject).toBe("CN=");
    expect(leaf.notBefore).toEqual(new Date("1975-01-01T00:00:00Z"));
    const daysLeft = (leaf.notAfter.getTime() - Date.now()) / 86_400_000;
    expect(Math.round(daysLeft)).toBe(3650);
    expect(leaf.extensions.map(({ type }) => type)).toEqual([
      "2.5.29.15",
      "1.3.6.1.4.1.62397.1.3",
      "1.3.6.1.4.1.62397.1.4",
    ]);
  });

  test("a leaf certificate has extensions for its app id and its usage", async () => {
    const leaf = await leafFor({});
    expect(extension(leaf, 3)).toEqual(appId);
    expect(extension(leaf, 4)?.toString()).toBe("app:custom");
  });

  test("a leaf certificate keeps its subject verbatim", async () => {
    const leaf = await leafFor({ subject: "#30 , O=Grüße" });
    expect(leaf.subjectName.getField("CN")).toEqual(["#30 , O=Grüße"]);
  });

  test("a leaf certificate lists host names and addresses separately, and has the requested key usages", async () => {
    const { certificate_chain } = await tlsKey(await startTestSimulator(), {
      alt_names: ["a.example", "10.0.0.1", "::1"],
      usage_server_auth: true,
      usage_client_auth: true,
    });
    const leaf = new NodeCertificate(certificate_chain[0]);
    expect(leaf.subjectAltName).toBe(
      "DNS:a.example, IP Address:10.0.0.1, IP Address:0:0:0:0:0:0:0:1",
    );
    expect(leaf.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"]);
    expect(leaf.ca).toBe(false);
  });

  test("a leaf certificate orders its extensions as a real certificate does", async () => {
    const leaf = await leafFor({ usage_ra_tls: true, with_app_info: true });
    const own = leaf.extensions.map(({ type }) => type.replace("1.3.6.1.4.1.62397.1", ""));
    expect(own.filter((type) => type.startsWith("."))).toEqual([".3", ".9", ".4", ".8"]);
  });
});

describe("a dstack leaf certificate", () => {
  test("an attested leaf certificate binds its key through a quote's report data", async () => {
    const leaf = await leafFor({ usage_ra_tls: true });
    const attestation = decodeAttestation(extension(leaf, 8) ?? new Uint8Array());
    const spki = Buffer.from(leaf.publicKey.rawData);
    const expected = createHash("sha512").update("ratls-cert:").update(spki).digest();

    expect(Buffer.from(attestation.reportData)).toEqual(expected);
    expect(Buffer.from(attestation.quote.subarray(568, 632))).toEqual(expected);
    expect(attestation.events.every(({ imr, digest }) => imr === 3 && digest.length === 0)).toBe(
      true,
    );
  });

  test("an attested leaf certificate has a valid quote, and an event log whose replay matches RTMR3", async () => {
    const simulator = await startWithPccs();
    const { certificate_chain } = await tlsKey(simulator, { usage_ra_tls: true });
    const leaf = new X509Certificate(certificate_chain[0]);
    const { quote, events } = decodeAttestation(extension(leaf, 8) ?? new Uint8Array());
    const measured = events.map(({ name, payload }) => runtimeEvent(name, payload));

    expect(await fetchQuoteStatus(simulator, Buffer.from(quote))).toBe("UpToDate");
    expect(Buffer.from(replayRegister(measured, 3))).toEqual(Buffer.from(quote.subarray(520, 568)));
  });

  test("a leaf certificate lists the fields of Info and the system's measurement if app info is requested", async () => {
    const simulator = await startTestSimulator();
    const { certificate_chain } = await tlsKey(simulator, { with_app_info: true });
    const info = new Map(Object.entries((await call(simulator.socket, "/Info")).body as object));
    const content = extension(new X509Certificate(certificate_chain[0]), 9) ?? Buffer.alloc(0);
    const fields = byteStrings(content);
    const infoFields = ["app_id", "compose_hash", "instance_id", "device_id"].map((n) =>
      info.get(n),
    );

    expect(fields.slice(0, 4).map((field) => field.toString("hex"))).toEqual(infoFields);
    expect(fields[4]).toHaveLength(32);
    expect(fields[5]?.toString("hex")).toBe(info.get("mr_aggregated"));
    expect(fields[6]?.toString("hex")).toBe(info.get("os_image_hash"));
    expect(fields[7]?.toString()).toBe(info.get("key_provider_info"));
    expect(fields).toHaveLength(8);
  });

  test("each leaf certificate has a new key", async () => {
    const simulator = await startTestSimulator();
    expect((await tlsKey(simulator, {})).key).not.toBe((await tlsKey(simulator, {})).key);
  });

  test("a leaf certificate is accepted by TLS with only the root trusted", async () => {
    const { key, certificate_chain } = await tlsKey(await startTestSimulator(), {
      alt_names: ["localhost"],
      usage_server_auth: true,
    });
    const [leaf, authority, root] = certificate_chain;
    const server = createServer({ key, cert: leaf + authority }, (socket) => socket.end("hello"));
    const port = await listenLocally(server);
    const greeting = await new Promise<string>((resolve, reject) => {
      const socket = connect({ port, host: "127.0.0.1", servername: "localhost", ca: root });
      socket.on("error", reject);
      socket.on("data", (chunk) => resolve(chunk.toString()));
    });
    expect(greeting).toBe("hello");
  });
});

test("both certificate authorities keep their keys from one start to the next", async () => {
  const fetchAuthorityKeys = async (): Promise<string[]> => {
    const { certificate_chain } = await tlsKey(await startTestSimulator(), {});
    const [, ...authorities] = certificate_chain.map((pem) => new X509Certificate(pem));
    return authorities.map(({ publicKey }) => publicKey.toString("hex"));
  };
  expect(await fetchAuthorityKeys()).toEqual(await fetchAuthorityKeys());
});

test("an array of byte strings is written as MessagePack", () => {
  expect(encodeByteArrays([])).toEqual(Uint8Array.of(0x90));
  expect(encodeByteArrays([Uint8Array.of(7)])).toEqual(Uint8Array.of(0x91, 0xc4, 1, 7));
  const long = encodeByteArrays([new Uint8Array(256)]);
  expect(long.subarray(0, 4)).toEqual(Uint8Array.of(0x91, 0xc5, 1, 0));
  expect(() => encodeByteArrays(Array(16).fill(new Uint8Array()))).toThrow("at most 15");
});

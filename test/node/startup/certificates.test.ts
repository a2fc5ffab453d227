/** A server whose certificate comes from files, and clients that connect to it. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import { monitorCertificates } from "../../../node/src/startup/certificates.ts";
import { createAuthority, type Identity } from "../../support/authority.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { recordingLog } from "../../support/recorders.ts";
import { fixture } from "../http/fixture.ts";
import { host, nextResponse, start } from "../http/wire.ts";

const daySeconds = 86_400;

async function startServer(readEveryMs = 10) {
  const authority = await createAuthority();
  const issue = (name: string, days: number) =>
    authority.issue({
      subject: `CN=${name}`,
      isForServers: true,
      endsInMs: days * daySeconds * 1_000,
    });
  const folder = temporaryFolder();
  const files = { certificate: join(folder, "cert.pem"), key: join(folder, "key.pem") };
  const write = ({ cert, key }: Identity) => {
    writeFileSync(files.certificate, cert);
    writeFileSync(files.key, key);
  };
  const first = await issue("first", 2);
  write(first);
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const gauges = new Map<string, () => unknown>();
  const { log, lines } = recordingLog();
  const clientAuthorities = [authority.certificate];
  const { tls, reload, listStatuses } = monitorCertificates(
    {
      config: { tls: { kind: "files", ...files }, clientAuthorities },
      metrics: { gauge: (name, read) => void gauges.set(name, read) },
      log,
      signal: stop.signal,
    },
    {
      certificate: new X509Certificate(first.cert).toString(),
      privateKey: createPrivateKey(first.key),
      minVersion: "TLSv1.3",
      clientAuthorities,
    },
    readEveryMs,
  );
  const { server } = await start({}, { tls });

  async function open(options = {}) {
    const socket = connect({ port: server.port, host, rejectUnauthorized: false, ...options });
    onTestFinished(() => void socket.destroy());
    await once(socket, "secureConnect");
    return socket;
  }
  return {
    files,
    issue,
    write,
    open,
    lines,
    reload,
    listStatuses,
    readServedName: async () => (await open()).getPeerX509Certificate()?.subject,
    readDaysLeft: (name: string) => Math.round(Number(gauges.get(name)?.() ?? 0) / daySeconds),
  };
}

test("new connections get a renewed certificate, and open ones continue", async () => {
  const { issue, write, open, readServedName, readDaysLeft } = await startServer();
  const earlier = await open();
  expect(readDaysLeft("certificate_remaining_seconds")).toBe(2);
  expect(readDaysLeft("client_ca_remaining_seconds")).toBe(1);

  write(await issue("second", 90));
  await expect.poll(readServedName).toBe("CN=second");
  expect(readDaysLeft("certificate_remaining_seconds")).toBe(90);
  earlier.write("GET /status HTTP/1.1\r\nhost: node\r\n\r\n");
  expect(await nextResponse(earlier)).toMatch(/^HTTP\/1.1 200/);
});

test("a reload reads the files at once, and logs each outcome", async () => {
  const { files, issue, write, lines, reload, readServedName } = await startServer(3_600_000);
  const readLastLine = () => JSON.stringify(lines.at(-1) ?? null);
  reload();
  await expect.poll(readLastLine).toMatch(/has not changed/);
  rmSync(files.key);
  reload();
  await expect.poll(readLastLine).toMatch(/"warn".*ENOENT/);
  write(await issue("second", 90));
  reload();
  await expect.poll(readServedName).toBe("CN=second");
});

test("/health?verbose shows when the certificate and each authority expire", async () => {
  const { listStatuses } = await startServer();
  const app = createApp({ ...fixture(), listCertificates: listStatuses });
  const inDays = (days: number) => expect.closeTo(days * daySeconds, -4);
  expect(await (await app.request("/health?verbose")).json()).toMatchObject({
    certificates: [
      { variable: "TLS_CERT", subject: "CN=first", remainingSeconds: inDays(2) },
      { variable: "CLIENT_CA", remainingSeconds: inDays(1) },
    ],
  });
});

test("a renewal keeps the minimum version of TLS, and HTTP/2", async () => {
  const { issue, write, open, readServedName } = await startServer();
  write(await issue("second", 90));
  await expect.poll(readServedName).toBe("CN=second");
  await expect(open({ maxVersion: "TLSv1.2" })).rejects.toThrow(/protocol version/);
  expect((await open({ ALPNProtocols: ["h2"] })).alpnProtocol).toBe("h2");
});

test.each([
  ["has another key", /key\.pem: it is not the key of the certificate/],
  ["is cut short", /cert\.pem: expected a certificate in PEM/],
  ["is missing", /cert\.pem: ENOENT/],
])("the previous certificate is served while the new one %s", async (fault, reason) => {
  const { files, issue, write, lines, readServedName, readDaysLeft } = await startServer();
  const second = await issue("second", 90);
  if (fault === "is missing") rmSync(files.certificate);
  else
    writeFileSync(
      files.certificate,
      second.cert.slice(0, fault === "is cut short" ? 200 : undefined),
    );
  await expect
    .poll(() => JSON.stringify(lines.filter(({ level }) => level === "warn")))
    .toMatch(reason);
  expect(await readServedName()).toBe("CN=first");
  expect(readDaysLeft("certificate_remaining_seconds")).toBe(2);

  write(second);
  await expect.poll(readServedName).toBe("CN=second");
});

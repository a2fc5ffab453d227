/** The tests that each of the project's HTTP clients must pass, and the proxy that they use. */
import dns from "node:dns";
import { once } from "node:events";
import { createServer, setGlobalProxyFromEnv } from "node:http";
import { connect } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { describeError } from "../../../scripts/lib/failure.ts";
import { listenLocally, portOf, serveHttp } from "../../support/servers.ts";

export const login = `Basic ${btoa("ops:open sesame")}`;

/** @param clients each sends one kind of request to a URL, and may fail on the response */
export function testHttpClients(
  clients: Readonly<Record<string, (url: string) => Promise<unknown>>>,
): void {
  test.each(Object.entries(clients))(
    "%s has a User-Agent and an Accept header",
    async (_, send) => {
      const seen = new Set<string>();
      const url = await serveHttp(({ headers }, response) => {
        seen.add(`${headers["user-agent"]} ${headers.accept}`);
        response.writeHead(404).end();
      });
      await send(url).catch(() => undefined);
      expect([...seen]).toEqual(["dstack-cluster */*"]);
    },
  );

  test.each(Object.entries(clients))("%s names each address that is down", async (_, send) => {
    resolveNamesTo("127.0.0.1", "127.0.0.2");
    const port = await findUnusedPort();
    const problem = await send(`http://two.invalid:${port}`).catch(describeError);
    expect(problem).toMatch(`connect ECONNREFUSED 127.0.0.1:${port}, connect E`);
    expect(problem).toMatch(`127.0.0.2:${port}`);
  });

  test.each(Object.entries(clients))("%s to this machine bypasses the proxy", async (_, send) => {
    const reached = new Set<string>();
    const serve = (name: string) =>
      serveHttp((_request, response) => {
        reached.add(name);
        response.writeHead(404).end();
      });
    onTestFinished(setGlobalProxyFromEnv({ http_proxy: await serve("proxy") }));
    const url = await serve("server");
    await send(url).catch(() => undefined);
    expect([...reached]).toEqual(["server"]);
  });

  test.each(Object.entries(clients))(
    "%s names a failing proxy, but not its password",
    async (_, send) => {
      const { address } = await startProxy();
      const down = `127.0.0.1:${await findUnusedPort()}`;
      const sendThrough = (proxy: string, scheme: string) => {
        const url = `http://ops:wrong@${proxy}`;
        const restore = setGlobalProxyFromEnv({ HTTP_PROXY: url, HTTPS_PROXY: url });
        return send(`${scheme}://server.invalid`).catch(describeError).finally(restore);
      };
      for (const scheme of ["http", "https"])
        expect(await sendThrough(down, scheme)).toContain(`the proxy http://${down}: connect E`);
      const refusal = await sendThrough(address, "https");
      expect(refusal).toMatch(new RegExp(`the proxy http://${address}.* 407`));
      expect(refusal).not.toContain("wrong");
    },
  );
}

export async function findUnusedPort(): Promise<number> {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const port = portOf(server);
  await once(server.close(), "close");
  return port;
}

export function resolveNamesTo(...addresses: readonly string[]): void {
  const found = addresses.map((address) => ({ address, family: 4 }));
  const lookup = (_name: string, _options: object, done: (...result: unknown[]) => void) =>
    setImmediate(done, null, found);
  const spy = vi.spyOn(dns, "lookup").mockImplementation(lookup as never);
  onTestFinished(() => spy.mockRestore());
}

/** A proxy that needs a password, and leads every name to 127.0.0.1. */
export async function startProxy() {
  const targets: string[] = [];
  const proxy = createServer().on("connect", ({ url = "", headers }, client) => {
    targets.push(url);
    client.on("error", () => undefined);
    if (headers["proxy-authorization"] !== login) return void client.end("HTTP/1.1 407 No\r\n\r\n");
    const server = connect(Number(url.split(":")[1]), "127.0.0.1", () => {
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(server).pipe(client);
    });
    server.on("error", () => client.destroy());
  });
  return { address: `127.0.0.1:${await listenLocally(proxy)}`, targets };
}

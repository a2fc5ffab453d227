/** A registry's manifests, behind the anonymous tokens of ghcr.io and Docker Hub. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

export const publicDigest = `sha256:${"ab".repeat(32)}`;

const index = (architecture: string) => ({
  schemaVersion: 2,
  manifests: [
    { platform: { os: "linux", architecture } },
    { platform: { os: "unknown", architecture: "unknown" } },
  ],
});
/** By the image's name. All have the same digest. */
const responses: Readonly<Record<string, readonly [status: number, body: object]>> = {
  single: [200, { schemaVersion: 2, config: { digest: "sha256:amd64" } }],
  "single-arm": [200, { schemaVersion: 2, config: { digest: "sha256:arm64" } }],
  index: [200, index("amd64")],
  arm: [200, index("arm64")],
  busy: [429, {}],
  portal: [200, { welcome: true }],
};

/** Runs until the test ends. @returns its host and port */
export async function startFakeRegistry(): Promise<string> {
  const server = createServer(({ url = "", headers }, response) => {
    const [, name = "", digest] = /^\/v2\/(.+)\/(?:manifests|blobs)\/(.+)$/.exec(url) ?? [];
    const scope = new URL(url, "http://a").searchParams.get("scope");
    if (scope !== null)
      return response
        .writeHead(scope.includes("private") ? 403 : 200)
        .end(JSON.stringify({ token: scope }));
    const needed = `repository:${name}:pull`;
    const challenge = `Bearer realm="http://${headers.host}/token",service="registry",scope="${needed}"`;
    if (headers.authorization !== `Bearer ${needed}`)
      return response.writeHead(401, { "www-authenticate": challenge }).end();
    if (url.includes("/blobs/"))
      return response.end(JSON.stringify({ os: "linux", architecture: digest?.split(":")[1] }));
    const [status, body] = (digest === publicDigest && responses[name]) || [404, {}];
    return response.writeHead(status).end(JSON.stringify(body));
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

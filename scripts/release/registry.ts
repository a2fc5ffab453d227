/**
 * Asks a registry for an image as a CVM does: without a login.
 *
 * @see OCI distribution specification 1.1: pulling manifests
 */
import { z } from "zod";
import { isLoopback } from "../../node/src/config/rpcUrls.ts";
import { describeError } from "../lib/failure.ts";
import { platform } from "./image.ts";

/** If `isCertain` is false, the registry gave no usable response, and a CVM may still get the image. */
export type PullProblem = { readonly reason: string; readonly isCertain: boolean };

const timeoutMs = 20_000;
const accept = [
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
  "application/vnd.docker.distribution.manifest.v2+json",
].join();
const platformSchema = z.object({ os: z.string(), architecture: z.string() });
const manifestSchema = z.object({
  schemaVersion: z.number(),
  config: z.object({ digest: z.string() }).optional(),
  manifests: z.array(z.object({ platform: platformSchema.optional() })).optional(),
});
const tokenSchema = z.object({ token: z.string().optional(), access_token: z.string().optional() });

/** @param image `name@sha256:…` */
export async function findPullProblem(image: string): Promise<PullProblem | null> {
  try {
    const reason = await judgeImage(toManifestUrl(image));
    return reason === null ? null : { reason, isCertain: true };
  } catch (error) {
    return {
      reason: `its registry gave no usable response (${describeError(error)})`,
      isCertain: false,
    };
  }
}

async function judgeImage(url: string): Promise<string | null> {
  const response = await fetchAnonymously(url);
  const { status } = response;
  if (status === 401 || status === 403)
    return "its registry asks for a login, which a CVM lacks: check the name, and make the image public";
  // Docker's own registry fails with 500 if the digest is that of a configuration.
  if (status === 404 || status === 500)
    return `its registry responds with ${status}: expected the digest that \`docker push\` prints, and not the image's id${status === 500 ? "; otherwise try again later" : ""}`;
  if (!response.ok) throw new Error(`status ${status}`);
  const { manifests, config } = manifestSchema.parse(await response.json());
  let found = manifests?.map((each) => each.platform);
  // Without an index, only the image's configuration names its platform.
  if (config !== undefined) {
    const blob = await fetchAnonymously(new URL(`../blobs/${config.digest}`, url).href);
    if (!blob.ok) throw new Error(`status ${blob.status}`);
    found = [platformSchema.parse(await blob.json())];
  }
  const platforms = found?.map((each) => `${each?.os}/${each?.architecture}`);
  return platforms?.includes(platform) === false
    ? `it was not built with --platform ${platform}`
    : null;
}

async function fetchAnonymously(url: string): Promise<Response> {
  const signal = AbortSignal.timeout(timeoutMs);
  const first = await fetch(url, { headers: { accept }, signal });
  // Most registries ask even strangers for a token, which they then give to anyone.
  const challenge = first.headers.get("www-authenticate") ?? "";
  const fields = [...challenge.matchAll(/(\w+)="([^"]*)"/g)].map(([, name, value]) => [
    name,
    value,
  ]);
  const { realm, ...query } = Object.fromEntries(fields);
  if (first.status !== 401 || !/^bearer /i.test(challenge)) return first;
  const granted = await fetch(`${realm}?${new URLSearchParams(query)}`, { signal });
  if (!granted.ok) return granted;
  const { token, access_token } = tokenSchema.parse(await granted.json());
  return await fetch(url, {
    headers: { accept, authorization: `Bearer ${token ?? access_token}` },
    signal,
  });
}

/** Follows Docker: a name without a host is one of Docker Hub, a digest overrides a tag, and a registry on this machine needs no TLS. */
export function toManifestUrl(image: string): string {
  const [, host = "docker.io", name = "", digest] =
    /^(?:([^/]*[.:][^/]*|localhost)\/)?(.+?)(?::[^/]*)?@(.+)$/.exec(image) ?? [];
  if (host !== "docker.io" && host !== "index.docker.io")
    return `${isLoopback(`http://${host}`) ? "http" : "https"}://${host}/v2/${name}/manifests/${digest}`;
  return `https://registry-1.docker.io/v2/${name.includes("/") ? "" : "library/"}${name}/manifests/${digest}`;
}

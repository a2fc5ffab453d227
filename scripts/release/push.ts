/** Pushes images with skopeo. `docker push` would compress their layers, and so change their digests. */
import { resolve } from "node:path";
import { isLoopback } from "../../node/src/config/rpcUrls.ts";
import { describeError } from "../lib/failure.ts";
import { run } from "./tools.ts";

/** @throws Error */
export async function requireSkopeo(): Promise<void> {
  await run("skopeo", ["--version"]).catch((error: unknown) => {
    const remedy = "--push needs it: install it, such as with `apt install skopeo`";
    throw new Error(`${describeError(error)}; ${remedy}`, { cause: error });
  });
}

/**
 * A second push of the same image changes nothing.
 *
 * @param image `name:tag`
 * @throws Error with skopeo's message
 */
export async function pushImage(archive: string, image: string): Promise<void> {
  // Like Docker, accept a registry on this machine without TLS.
  const tls = isLoopback(`http://${image}`) ? ["--dest-tls-verify=false"] : [];
  const [source, target] = [`oci-archive:${resolve(archive)}`, `docker://${image}`];
  await run("skopeo", ["copy", "--preserve-digests", ...tls, source, target]);
}

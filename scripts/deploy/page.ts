/** Copies a service's web page into the deployment's folder, with the two files that it needs on its site. */
import { cp, mkdir, realpath, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative, sep } from "node:path";
import type { RosterOptions } from "../../node/client/roster.ts";
import { countKeysNeeded } from "../../node/src/config/rpcUrls.ts";
import type { Deployment } from "../deploymentState/deployment.ts";
import { pageBundleName, readPageBundle } from "../lib/pageBundle.ts";
import { findPageFolder, pageOptionsName } from "../lib/pageFolder.ts";
import { findServiceProject, serviceFile } from "../release/project.ts";
import { keyPattern } from "../release/publicSecrets.ts";
import { splitList } from "../verify/audit/settings.ts";

type Cluster = Pick<Deployment, "values" | "chainId"> & { readonly contract: string };

/** For the chains of Phala Cloud. These endpoints need no key. */
const publicRpcUrls: Readonly<Record<number, string>> = {
  1: "https://ethereum.reth.rs/rpc",
  8453: "https://mainnet.base.org",
};

/** Without a page in the project, the folder gets only the two files. @returns the next step; none without `SITES` */
export async function writePage(dir: string, cluster: Cluster): Promise<readonly string[]> {
  const { contract, chainId, values } = cluster;
  const { SITES = "" } = values;
  if (SITES === "") return [];
  const target = join(dir, "page");
  // The workspace of a rehearsal is not the project, but its deployment is a link into it.
  const project = findServiceProject() ?? findServiceProject(dirname(await realpath(dir)));
  const source = project && findPageFolder(join(project.folder, serviceFile));
  // With `--dir .`, the page is in its place already.
  const isCopied =
    source !== null && (await realpath(source)) !== join(await realpath(dir), "page");
  const leftOut = isCopied ? await copyPublicFiles(await realpath(source), target) : [];
  await mkdir(target, { recursive: true });
  const options: RosterOptions = { chainId, contract, rpc: chooseRpcUrls(cluster) };
  await writeFile(join(target, pageOptionsName), `${JSON.stringify(options, null, 2)}\n`);
  await writeFile(join(target, pageBundleName), await readPageBundle());
  const site = splitList(SITES).join(" and ");
  return [
    options.rpc.length > 0
      ? `Upload the files in ${target} to ${site}. They read the chain at ${[options.rpc].flat().join(", ")}.`
      : `Put a public RPC URL into the page's call of openCluster, as \`rpc\`, and run this again. Then upload the files in ${target} to ${site}.`,
    ...(leftOut.length === 0
      ? []
      : [
          `Hidden files and links that leave the page's folder are left out: ${leftOut.join(", ")}`,
        ]),
  ];
}

/** Hidden files, and files outside of the folder, may be secrets. @returns the paths that it has left out */
async function copyPublicFiles(source: string, target: string): Promise<readonly string[]> {
  const leftOut: string[] = [];
  async function filter(path: string): Promise<boolean> {
    if (path === source) return true;
    const real = await realpath(path).catch(() => "");
    const isHidden = relative(source, real)
      .split(sep)
      .some((name) => name.startsWith(".") && name !== ".well-known");
    // A path outside of the folder begins with two dots.
    if (real !== "" && !isHidden) return true;
    leftOut.push(relative(source, path));
    return false;
  }
  await rm(target, { recursive: true, force: true });
  await cp(source, target, { recursive: true, dereference: true, filter });
  return leftOut;
}

/** A page stops while any of its endpoints is down, so it gets one. */
function chooseRpcUrls({ chainId, values: { RPC_URLS = "" } }: Cluster): readonly string[] {
  const own = splitList(RPC_URLS).find(
    (url) => countKeysNeeded([url]) === 0 && url.match(keyPattern) === null && !url.includes("@"),
  );
  const url = publicRpcUrls[chainId] ?? own;
  return url === undefined ? [] : [url];
}

/** Resolves images' tags, and pulls images that this machine lacks. */
import type { Engine } from "./engine.ts";
import { ignoreStatus } from "./networks.ts";

type Image = {
  readonly Id: string;
  readonly RepoDigests: readonly string[] | null;
  readonly Config: { readonly Volumes?: object | null } | null;
};

/** Headers that authenticate at a registry. */
type Login = Readonly<Record<string, string>>;

const pullSilenceMsMax = 300_000;

/**
 * Resolves a tag to a fixed image: by its registry, or if that is unreachable, by this machine's images.
 *
 * @returns `name@sha256:…`, or the id of an image without a digest, such as one that was built here
 * @throws Error if nobody knows it
 */
export async function resolveImage(engine: Engine, image: string, login: Login): Promise<string> {
  type Distribution = { readonly Descriptor: { readonly digest: string } };
  try {
    const path = `/distribution/${image}/json`;
    const { Descriptor } = await engine.json<Distribution>("GET", path, { headers: login });
    return `${image.replace(/:[^/:]+$/, "")}@${Descriptor.digest}`;
  } catch (error) {
    const known = await inspectImage(engine, image);
    if (known === null) throw error;
    // The same image may also have come from another registry, which other members cannot use.
    const own = `${image.replace(/:[^/:]+$/, "")}@`;
    return known.RepoDigests?.find((each) => each.startsWith(own)) ?? known.Id;
  }
}

/**
 * Makes sure that the image is on this machine.
 *
 * @param onPulling called if it has to be pulled
 * @returns the folders for which it declares volumes
 * @throws Error if it cannot be pulled
 */
export async function ensureImage(
  engine: Engine,
  image: string,
  onPulling: () => Promise<Login>,
): Promise<readonly string[]> {
  const listVolumes = ({ Config }: Image) => Object.keys(Config?.Volumes ?? {});
  const known = await inspectImage(engine, image);
  if (known !== null) return listVolumes(known);
  if (image.startsWith("sha256:")) throw new Error(`this member's machine has no image ${image}`);
  const headers = await onPulling();
  const query = { fromImage: image };
  const options = { query, headers, silenceMsMax: pullSilenceMsMax };
  const progress = (await engine.bytes("POST", "/images/create", options)).toString("utf8");
  // The engine answers 200 before it knows the outcome.
  const errors = progress.split("\n").flatMap((line) => {
    const { error } = line.trim() === "" ? {} : (JSON.parse(line) as { readonly error?: string });
    return error ?? [];
  });
  const pulled = await inspectImage(engine, image);
  if (pulled !== null) return listVolumes(pulled);
  throw new Error(errors[0] ?? `${image} was pulled, and is not there`);
}

/** The digests by which registries know a local image. @param id the engine's id for it */
export async function fetchDigests(engine: Engine, id: string): Promise<readonly string[]> {
  return (await inspectImage(engine, id))?.RepoDigests ?? [];
}

function inspectImage(engine: Engine, image: string): Promise<Image | null> {
  return engine.json<Image>("GET", `/images/${image}/json`).catch(ignoreStatus(404));
}

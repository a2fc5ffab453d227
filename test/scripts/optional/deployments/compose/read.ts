/** Reads projects as Compose prints them, as if every image with `build` existed. */
import {
  type ComposeService,
  readComposeProject,
} from "../../../../../scripts/optional/deployments/compose/project.ts";

export async function readServices(content: object, only?: string) {
  const findBuiltImage = async (tag: string) => ({ image: `built/${tag}` });
  return (await readComposeProject(content, { only, findBuiltImage })).services;
}

/** @param sections such as `secrets`, at the top of the file */
export async function readWeb(service: object, sections: object = {}): Promise<ComposeService> {
  const services = { web: { image: "web:1", ...service } };
  const [web] = await readServices({ name: "shop", services, ...sections });
  return web as ComposeService;
}

/** The node's container, as Docker Compose would create it from an app-compose.json and a member's environment file. */
import { parse } from "yaml";
import { z } from "zod";

type Variables = Readonly<Record<string, string>>;

export type Container = {
  /** The name of its service in the compose file. */
  readonly service: string;
  readonly image: string;
  readonly environment: Variables;
};

const appComposeSchema = z.object({
  docker_compose_file: z.string(),
  allowed_envs: z.array(z.string()),
});
const composeSchema = z.object({ services: z.record(z.string(), z.unknown()) });
const nodeSchema = z.object({ image: z.string(), environment: z.record(z.string(), z.string()) });
const publisherSchema = z.object({ ports: z.array(z.unknown()).default([]) });

/** @param hostVariables the member's environment file. As in dstack, only the variables in `allowed_envs` count. */
export function createNodeContainer(appCompose: string, hostVariables: Variables): Container {
  const { docker_compose_file, allowed_envs } = appComposeSchema.parse(JSON.parse(appCompose));
  const { services } = composeSchema.parse(parse(docker_compose_file));
  const service = Object.keys(services).find((name) => /^node(?:-[0-9a-f]+)?$/.test(name)) ?? "";
  const { image, environment } = nodeSchema.parse(services[service]);
  const variables = Object.entries(environment).map(([name, text]) => {
    // The templates use a variable only as a whole value, and always give it a default.
    const [, variable, fallback] = /^\$\{(\w+):-(.*)\}$/.exec(text) ?? [];
    if (variable === undefined) return [name, text.replaceAll("$$", "$")];
    return [name, (allowed_envs.includes(variable) && hostVariables[variable]) || fallback];
  });
  return { service, image, environment: Object.fromEntries(variables) };
}

/** The ports that any service publishes one by one, with the ports inside to which they lead. */
export function listPublishedPorts(
  appCompose: string,
): readonly { readonly outside: number; readonly inside: number }[] {
  const { docker_compose_file } = appComposeSchema.parse(JSON.parse(appCompose));
  const { services } = composeSchema.parse(parse(docker_compose_file));
  return Object.values(services)
    .flatMap((service) => publisherSchema.parse(service).ports)
    .flatMap((entry) => {
      const [, outside, inside] = /^(\d+):(\d+)$/.exec(String(entry)) ?? [];
      return outside === undefined ? [] : { outside: Number(outside), inside: Number(inside) };
    });
}

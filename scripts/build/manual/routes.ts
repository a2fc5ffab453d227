/** Generates the page of HTTP routes from the declarations of the node and of all built-in services. */
import type { Call } from "../../../node/src/framework/anyService.ts";
import { isWrite } from "../../../node/src/framework/rights.ts";
import { serviceKey } from "../../../node/src/framework/tables.ts";
import type { RouteDescription } from "../../../node/src/http/routes/openapi.ts";
import { directRoutes, listRoutes, sealedRoutes } from "../../../node/src/http/routes/table.ts";
import { aliases, services } from "../../../node/src/services/registry.ts";
import type { Pages } from "./files.ts";
import { formatPage, formatTable } from "./markdown.ts";
import { escapeText, formatCode, rebaseLinks } from "./text.ts";

const pagePath = "docs/reference/routes.md";

const introduction = `Every member serves these routes. [HTTP API](docs/build/http.md) explains their errors, retries and consistency. A running node
also describes the fields of requests and responses, at \`/docs\` and \`/openapi.json\`.`;

const etcdIntroduction = `These routes respond as [etcd](docs/build/etcd-api.md) does, and the same port serves its gRPC methods. A path that begins with \`/v3/\` is also
served under \`/v3beta/\` and \`/v3alpha/\`.`;

const servicesIntroduction = `A service's routes return 404 while [it is off](docs/reference/configuration.md#choosing-the-services). With [permissions](docs/build/users.md) on,
a caller needs the permission in the last column, either for the key \`${serviceKey("SERVICE")}\`, or for the route's own key, such as
\`${serviceKey("counter")}/POST /increment\`. Anyone may call an open route, but the service may check a signature or a permission itself.`;

const aliasesIntroduction =
  "These routes serve clients of [earlier systems](docs/optional/earlier-systems.md), with the permissions and errors of their targets.";

export function generateRoutesPage(): Pages {
  // No request is handled here.
  const routes = listRoutes({ services, aliases }, () => Response.error());
  const page = formatPage("Routes", "node/src/http/routes and the services", [
    introduction,
    "## The node",
    'Here, "root" is the store\'s user `root`.',
    formatRoutes(
      routes.filter(({ declared, alias }) => declared === undefined && alias === undefined),
    ),
    "## For web pages",
    "With `SITES`, the public port serves [sealed calls](docs/build/pages.md#sealed-calls).",
    formatRoutes(sealedRoutes),
    "## etcd's routes",
    etcdIntroduction,
    formatCode(
      ...directRoutes
        .filter(({ path }) => !/^\/v3[ab]/.test(path))
        .map(({ method, path }) => `${method} ${path}`),
    ),
    "## Services",
    servicesIntroduction,
    ...services.flatMap(({ name }) => formatService(name, routes)),
    "## Aliases",
    aliasesIntroduction,
    formatAliases(routes),
  ]);
  return new Map([[pagePath, rebaseLinks(page, pagePath)]]);
}

function formatRoutes(routes: readonly RouteDescription[]): string {
  const rows = routes.map((route) => [formatName(route), describeRoute(route)]);
  return formatTable([["route", "description"], ...rows]);
}

function formatAliases(routes: readonly RouteDescription[]): string {
  const pairs = routes.flatMap(({ alias, method, path }) => {
    if (alias === undefined) return [];
    const target =
      "to" in alias
        ? formatCode(alias.to.replace(/:(\w+)/g, "{$1}"))
        : `The route that the field ${formatCode(alias.by)} selects`;
    return [{ target, name: `${method} ${path}` }];
  });
  const rows = [...Map.groupBy(pairs, ({ target }) => target)].map(([target, sharing]) => [
    formatCode(...sharing.map(({ name }) => name)),
    target,
  ]);
  return formatTable([["aliases", "target"], ...rows]);
}

function describeRoute({ about, details, query = {} }: RouteDescription): string {
  // The summary may end in the names of the parameters, which get their own lines here.
  const summary = formatSentence(about.replace(/; \?\S+$/, ""));
  const parameters = Object.entries(query).map(([name, text]) =>
    formatSentence(`\`?${name}\`: ${text}`),
  );
  return [details === undefined ? summary : `${summary} ${details}`, ...parameters].join("<br>");
}

function formatService(name: string, routes: readonly RouteDescription[]): readonly string[] {
  const rows = routes.flatMap((route) => {
    if (route.declared?.definition.name !== name) return [];
    const { call } = route.declared;
    if (call.options.about === undefined)
      throw new Error(`${name}: ${call.route} has no description. Add the option \`about\`.`);
    return [[formatName(route), formatSentence(call.options.about), describePermission(call)]];
  });
  if (rows.length === 0) return [];
  return [`### ${name}`, formatTable([["route", "description", "permission"], ...rows])];
}

function describePermission(call: Call): string {
  if (call.options.open === true) return "open";
  return isWrite(call) ? "write" : "read";
}

function formatName({ method, path }: RouteDescription): string {
  return formatCode(`${method} ${path}`);
}

function formatSentence(text: string): string {
  return escapeText(text)
    .replace(/^./, (letter) => letter.toUpperCase())
    .replace(/\.?$/, ".");
}

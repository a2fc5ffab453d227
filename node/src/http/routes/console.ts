/**
 * The console: a web page, served from the unchanged files in `console/`.
 *
 * Safety assumes: the page can only load and reach what its Content-Security-Policy names: this node's own files, and
 * the members' streams and responses.
 */
import { readFileSync } from "node:fs";
import { html } from "hono/html";
import { quoted } from "../../errors.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { RequestError } from "../message/problem.ts";
import type { HttpResponse } from "../message/response.ts";
import type { AppOptions } from "./endpoint.ts";

/** Listed one by one: a release contains the listed files, and no others are ever served. */
const files = {
  "api.js": new URL("../../console/api.js", import.meta.url),
  "app.js": new URL("../../console/app.js", import.meta.url),
  "attestation.js": new URL("../../console/attestation.js", import.meta.url),
  "benchmark.js": new URL("../../console/benchmark.js", import.meta.url),
  "bidi.js": new URL("../../console/bidi.js", import.meta.url),
  "chain.js": new URL("../../console/chain.js", import.meta.url),
  "clusterState.js": new URL("../../console/clusterState.js", import.meta.url),
  "confirmDialog.js": new URL("../../console/confirmDialog.js", import.meta.url),
  "controls.js": new URL("../../console/controls.js", import.meta.url),
  "counter.js": new URL("../../console/counter.js", import.meta.url),
  "deploy.js": new URL("../../console/deploy.js", import.meta.url),
  "deployment.js": new URL("../../console/deployment.js", import.meta.url),
  "deployments.css": new URL("../../console/deployments.css", import.meta.url),
  "deployments.js": new URL("../../console/deployments.js", import.meta.url),
  "describeCall.js": new URL("../../console/describeCall.js", import.meta.url),
  "dom.js": new URL("../../console/dom.js", import.meta.url),
  "drills.js": new URL("../../console/drills.js", import.meta.url),
  "effects.js": new URL("../../console/effects.js", import.meta.url),
  "etcd.js": new URL("../../console/etcd.js", import.meta.url),
  "format.js": new URL("../../console/format.js", import.meta.url),
  "governance.js": new URL("../../console/governance.js", import.meta.url),
  "headline.js": new URL("../../console/headline.js", import.meta.url),
  "history.js": new URL("../../console/history.js", import.meta.url),
  "index.html": new URL("../../console/index.html", import.meta.url),
  "jobs.js": new URL("../../console/jobs.js", import.meta.url),
  "key.js": new URL("../../console/key.js", import.meta.url),
  "leaseReader.js": new URL("../../console/leaseReader.js", import.meta.url),
  "leases.js": new URL("../../console/leases.js", import.meta.url),
  "lists.css": new URL("../../console/lists.css", import.meta.url),
  "livePage.js": new URL("../../console/livePage.js", import.meta.url),
  "lockReader.js": new URL("../../console/lockReader.js", import.meta.url),
  "locks.js": new URL("../../console/locks.js", import.meta.url),
  "machines.js": new URL("../../console/machines.js", import.meta.url),
  "market.css": new URL("../../console/market.css", import.meta.url),
  "market.js": new URL("../../console/market.js", import.meta.url),
  "memberFigures.js": new URL("../../console/memberFigures.js", import.meta.url),
  "memberReports.js": new URL("../../console/memberReports.js", import.meta.url),
  "members.js": new URL("../../console/members.js", import.meta.url),
  "mesh.js": new URL("../../console/mesh.js", import.meta.url),
  "names.js": new URL("../../console/names.js", import.meta.url),
  "overview.css": new URL("../../console/overview.css", import.meta.url),
  "overview.js": new URL("../../console/overview.js", import.meta.url),
  "parts.css": new URL("../../console/parts.css", import.meta.url),
  "permissions.js": new URL("../../console/permissions.js", import.meta.url),
  "placement.js": new URL("../../console/placement.js", import.meta.url),
  "privateGrants.js": new URL("../../console/privateGrants.js", import.meta.url),
  "privateState.js": new URL("../../console/privateState.js", import.meta.url),
  "proposal.js": new URL("../../console/proposal.js", import.meta.url),
  "request.js": new URL("../../console/request.js", import.meta.url),
  "routes.js": new URL("../../console/routes.js", import.meta.url),
  "schedules.js": new URL("../../console/schedules.js", import.meta.url),
  "serialize.js": new URL("../../console/serialize.js", import.meta.url),
  "services.js": new URL("../../console/services.js", import.meta.url),
  "session.js": new URL("../../console/session.js", import.meta.url),
  "settlement.js": new URL("../../console/settlement.js", import.meta.url),
  "source.js": new URL("../../console/source.js", import.meta.url),
  "sparkline.js": new URL("../../console/sparkline.js", import.meta.url),
  "storage.js": new URL("../../console/storage.js", import.meta.url),
  "store.js": new URL("../../console/store.js", import.meta.url),
  "stream.js": new URL("../../console/stream.js", import.meta.url),
  "style.css": new URL("../../console/style.css", import.meta.url),
  "table.js": new URL("../../console/table.js", import.meta.url),
  "tokenPicture.js": new URL("../../console/tokenPicture.js", import.meta.url),
  "users.js": new URL("../../console/users.js", import.meta.url),
  "votes.js": new URL("../../console/votes.js", import.meta.url),
  "wallet.js": new URL("../../console/wallet.js", import.meta.url),
  "workers.js": new URL("../../console/workers.js", import.meta.url),
};
type Name = keyof typeof files;

const types: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  css: "text/css; charset=utf-8",
  js: "text/javascript; charset=utf-8",
};

/** Files are read on the first request, because most nodes never serve them. */
const bodies = new Map<Name, string>();

function readConsoleFile(name: Name): string {
  return bodies.getOrInsertComputed(name, () => readFileSync(files[name], "utf8"));
}

/** Browsers list HTML explicitly in `Accept`. Programs that accept any type get JSON. */
export function wantsPage(accept = ""): boolean {
  return accept.includes("text/html");
}

/** @param isThroughConnect the page then stays with `connect`, and never fails over to an unverified address */
export function consolePageResponse(
  { service, localCluster }: Pick<AppOptions, "service" | "localCluster">,
  isThroughConnect = false,
): HttpResponse {
  const page = consoleFileResponse("index.html");
  const headers = {
    ...page.headers,
    "content-security-policy": buildSecurityPolicy(listMemberOrigins(service)),
    "referrer-policy": "no-referrer",
    vary: "accept",
  };
  const attributes = [
    isThroughConnect ? " data-through-connect" : "",
    localCluster === undefined ? "" : html` data-local-cluster="${localCluster}"`,
  ];
  const body = page.body.replace("<body>", () => `<body${attributes.join("")}>`);
  return { ...page, headers, body };
}

/**
 * During an upgrade, a page behind `connect` gets its files from members of different releases. So a file can import
 * only what the previous release exports too.
 * @throws RequestError request.unknownPath
 */
export function consoleFileResponse(name: string): HttpResponse {
  if (!isName(name)) {
    const message = `the console has no file ${quoted(name)}`;
    throw new RequestError({ code: "request.unknownPath" }, message);
  }
  const type = types[name.split(".").at(-1) ?? ""] ?? "text/plain";
  const headers = { "cache-control": "no-store", "x-content-type-options": "nosniff" };
  return { status: 200, type, headers, body: readConsoleFile(name) };
}

function isName(name: string): name is Name {
  return Object.hasOwn(files, name);
}

/**
 * The members' origins, to which the page connects if this node goes down. Members choose their own URLs, so only the
 * origin of each URL is used.
 */
function listMemberOrigins({ live }: Pick<NodeApi, "live">): readonly string[] {
  const urls = live().members?.map(({ endpoint }) => URL.parse(endpoint)) ?? [];
  return urls.flatMap((url) => (url !== null && /^https?:$/.test(url.protocol) ? url.origin : []));
}

function buildSecurityPolicy(origins: readonly string[]): string {
  const allowedOrigins = origins.flatMap((origin) => [origin, origin.replace(/^http/, "ws")]);
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    `connect-src ${["'self'", ...allowedOrigins].join(" ")}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join("; ");
}

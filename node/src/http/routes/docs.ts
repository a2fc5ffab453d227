/**
 * `GET /docs`: a web page for reading `/openapi.json`.
 *
 * The page loads everything from this node, and the Content-Security-Policy makes browsers enforce that. The viewer is two
 * files of `swagger-ui-dist`. The image and the npm package contain only those files, not the whole package.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { quoted } from "../../errors.ts";
import { RequestError } from "../message/problem.ts";
import type { HttpResponse } from "../message/response.ts";

const scriptType = "text/javascript; charset=utf-8";
const styleType = "text/css; charset=utf-8";

const files: Readonly<Record<string, { readonly type: string; readonly file: string }>> = {
  "swagger-ui.css": { type: styleType, file: "swagger-ui-dist/swagger-ui.css" },
  "swagger-ui.js": { type: scriptType, file: "swagger-ui-dist/swagger-ui-bundle.js" },
};

/** The policy forbids inline scripts, so this line has its own file. */
const initScript =
  'SwaggerUIBundle({ url: "/openapi.json", dom_id: "#api", deepLinking: true, filter: true, validatorUrl: "none" });';

const policy = [
  "default-src 'none'",
  "script-src 'self'",
  // Swagger UI sets inline styles.
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

export function swaggerUi(): HttpResponse {
  const body = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>dstack-cluster</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="/docs/swagger-ui.css">
</head>
<body>
<div id="api"></div>
<noscript>This page needs JavaScript. The same reference is at <a href="/openapi.json">/openapi.json</a>.</noscript>
<script src="/docs/swagger-ui.js"></script>
<script src="/docs/begin-swagger-ui.js"></script>
</body>
</html>
`;
  const headers = {
    ...securityHeaders,
    "content-security-policy": policy,
    "cache-control": "no-store",
  };
  return { status: 200, type: "text/html; charset=utf-8", headers, body };
}

const securityHeaders = {
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
} as const;

type Asset = { readonly type: string; readonly body: string; readonly etag: string };
/** Assets are read on the first request. They take about 3 MB, which a node saves if nobody opens the page. */
const assetCache = new Map<string, Promise<Asset>>();

/**
 * @param cachedEtags the ETags that the browser has, from `If-None-Match`
 * @throws RequestError request.unknownPath
 */
export async function docsFile(name: string, cachedEtags = ""): Promise<HttpResponse> {
  const asset = assetCache.getOrInsertComputed(name, () => readAsset(name));
  const { type, body, etag } = await asset.catch((error: unknown) => {
    assetCache.delete(name);
    throw error;
  });
  const headers = { ...securityHeaders, etag, "cache-control": "no-cache" };
  if (cachedEtags.includes(etag)) return { status: 304, type, headers, body: "" };
  return { status: 200, type, headers, body };
}

async function readAsset(name: string): Promise<Asset> {
  if (name === "begin-swagger-ui.js") return toAsset(scriptType, initScript);
  const known = Object.hasOwn(files, name) ? files[name] : undefined;
  if (known === undefined) {
    const message = `no such file: ${quoted(name)}; expected one that /docs loads`;
    throw new RequestError({ code: "request.unknownPath" }, message);
  }
  return toAsset(known.type, await readFile(locate(known.file), "utf8"));
}

/** The npm package has its own copy (`scripts/build/vendor.ts`). A clone and the image have the file in `node_modules`. */
function locate(file: string): string {
  const copy = join(import.meta.dirname, "../../../vendor", file);
  return existsSync(copy) ? copy : createRequire(import.meta.url).resolve(file);
}

function toAsset(type: string, body: string): Asset {
  const digest = createHash("sha256").update(body).digest("base64url");
  return { type, body, etag: `"${digest.slice(0, 22)}"` };
}

// Passes each request on to the upstream that its mounted settings name.
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

const { upstream, banner } = JSON.parse(readFileSync("/etc/proxy/settings.json", "utf8"));
// Like most servers, it expects a root file system that it can write to.
writeFileSync("/var/proxy.pid", `${process.pid}`);

createServer(async ({ method, url }, response) => {
  const passed = await fetch(upstream + url, { method }).catch(() => null);
  const text = await passed?.text().catch(() => "");
  response.writeHead(passed?.status ?? 502).end(`${banner}\n${text}`);
}).listen(80);

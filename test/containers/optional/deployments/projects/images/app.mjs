// Passes each request on to the store, with the password.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const { STORE, PASSWORD_FILE } = process.env;
const headers = PASSWORD_FILE ? { authorization: readFileSync(PASSWORD_FILE, "utf8").trim() } : {};

createServer(async ({ method, url }, response) => {
  const stored = await fetch(STORE + url, { method, headers }).catch(() => null);
  response.writeHead(stored?.status ?? 502).end(await stored?.text().catch(() => ""));
}).listen(8000);

// A database of lines: POST appends one, and every request returns them all.
import { appendFileSync, readFileSync } from "node:fs";
import { createServer } from "node:http";

const { PASSWORD_FILE } = process.env;
const password = PASSWORD_FILE && readFileSync(PASSWORD_FILE, "utf8").trim();
appendFileSync("/data/lines", "");

createServer(({ method, url, headers }, response) => {
  if (password && headers.authorization !== password) return response.writeHead(401).end();
  if (method === "POST") appendFileSync("/data/lines", `${url.slice(1)}\n`);
  response.end(readFileSync("/data/lines"));
}).listen(5000);

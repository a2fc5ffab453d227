/** Hands out ticket numbers at `POST /tickets`, and never the same one twice, whatever its host does with the file. */
import { once } from "node:events";
import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { parseArgs } from "node:util";
import { protect, StaleFileError } from "./protect.ts";
import { createSwap } from "./register.ts";

await main().catch(exit);

async function main(): Promise<void> {
  const { file, port, endpoint, recoveries, adopt } = parseOptions();
  const database = new DatabaseSync(file, { timeout: 5_000 });
  // The port comes first, so that a process which cannot serve does not fence one that can.
  const server = createServer().listen(port, "127.0.0.1");
  await once(server, "listening");
  const swap = createSwap({ endpoint, recoveries, report: console.error });
  const starting = protect(database, { name: "tickets", swap, adopt });

  server.on("request", async ({ method, url }, response) => {
    if (method !== "POST" || url !== "/tickets") {
      response.writeHead(404).end("expected POST /tickets\n");
      return;
    }
    try {
      const transact = await starting;
      response.end(`ticket ${await transact(() => issueTicket(database))}\n`);
    } catch (error) {
      if (error instanceof StaleFileError) exit(error);
      response.writeHead(500).end(`${error}\n`);
    }
  });
  await starting;
  console.log(`Serving ${file} at http://127.0.0.1:${port}. Press Ctrl-C to stop.`);
}

function issueTicket(database: DatabaseSync): number | bigint {
  database.exec("CREATE TABLE IF NOT EXISTS tickets (number INTEGER PRIMARY KEY)");
  return database.prepare("INSERT INTO tickets DEFAULT VALUES").run().lastInsertRowid;
}

function parseOptions() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      port: { type: "string", default: "3001" },
      endpoint: { type: "string", default: "http://127.0.0.1:2379" },
      recoveries: { type: "string", default: "0" },
      adopt: { type: "string" },
    },
  });
  const { port, endpoint, recoveries, adopt } = values;
  const [file, ...others] = positionals;
  const isValid =
    [port, recoveries].every((text) => /^\d{1,5}$/.test(text)) &&
    URL.parse(endpoint)?.protocol === "http:" &&
    (adopt === undefined || /^[\da-f-]{36}$/.test(adopt));
  if (!file || others.length > 0 || !isValid) {
    throw new Error(
      "expected FILE [--port NUMBER] [--endpoint http://HOST:PORT] [--recoveries NUMBER] [--adopt TOKEN]",
    );
  }
  return { file, port: Number(port), endpoint, recoveries: Number(recoveries), adopt };
}

function exit(error: unknown): never {
  console.error(`error: ${error instanceof Error ? error.message : error}`);
  process.exit(1);
}

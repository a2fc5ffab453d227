/**
 * Signs a bid for auction.ts, and sends it: `node bid.js KEY_FILE LOT AMOUNT [URL]`.
 *
 * It creates the key file if there is none. The URL is that of `dstack-cluster connect` on the bidder's own machine,
 * which verifies the members, so that only their enclaves see the bid.
 */
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { signCall } from "dstack-cluster/signed";

const [keyFile, lot, amount = "", url = "http://127.0.0.1:2379"] = process.argv.slice(2);

try {
  if (!/^\d{1,15}$/.test(amount)) {
    throw new Error("expected KEY_FILE LOT AMOUNT [URL], where AMOUNT has 1 to 15 digits");
  }
  const key = readOrCreateKey();
  const { chain } = await call("/status");
  const path = `/lots/${lot}/bids`;
  const bid = signCall(
    key,
    { chainId: chain.id, contract: chain.contract },
    { route: `POST ${path}`, body: { amount: amount.padStart(15, "0") } },
  );
  const headers = { "content-type": "application/json" };
  const { position } = await call(path, { method: "POST", headers, body: JSON.stringify(bid) });
  console.log(`${bid.by} has placed bid ${position} for ${lot}`);
} catch (error) {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
}

function readOrCreateKey() {
  if (!existsSync(keyFile)) {
    writeFileSync(keyFile, `0x${randomBytes(32).toString("hex")}\n`, { mode: 0o600, flag: "wx" });
  }
  const key = readFileSync(keyFile, "utf8").trim();
  if (/^0x[0-9a-f]{64}$/i.test(key)) return key;
  throw new Error(`${keyFile} is not a private key: expected 0x and 64 hex digits, or a new file`);
}

async function call(path, options = {}) {
  const signal = AbortSignal.timeout(30_000);
  const response = await fetch(`${url}${path}`, { ...options, signal }).catch(() => {
    throw new Error(
      `no response from ${url}: check that \`dstack-cluster connect\` runs, and try again. A bid never counts twice.`,
    );
  });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

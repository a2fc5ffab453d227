/** The exact error messages of the clients and providers behind RPC endpoints. */
import { expect, test } from "vitest";
import {
  classifyRefusal,
  type RefusalKind,
} from "../../../../node/src/chain/endpoints/refusals.ts";

const [call, send, logs, receipt, count] = [
  "eth_call",
  "eth_sendRawTransaction",
  "eth_getLogs",
  "eth_getTransactionReceipt",
  "eth_getTransactionCount",
] as const;

type Row = readonly [
  from: string,
  method: string,
  code: number,
  message: string,
  kind: RefusalKind,
  status?: number,
];

const rows: readonly Row[] = [
  ["geth", send, -32_000, "already known", "known"],
  ["geth", send, -32_000, "nonce too low: next nonce 7, tx nonce 3", "answer"],
  ["geth", send, -32_000, "replacement transaction underpriced", "answer"],
  ["geth", send, -32_000, "transaction underpriced: tip needed 1, tip permitted 0", "answer"],
  ["geth", send, -32_000, "insufficient funds for gas * price + value: balance 0", "answer"],
  ["geth", send, -32_000, "tx fee (2.00 ether) exceeds the configured cap (1.00 ether)", "answer"],
  ["geth", send, -32_000, "txpool is full", "unable"],
  ["geth", call, 3, "execution reverted", "answer"],
  ["geth", call, -32_000, "gas required exceeds allowance (30000000)", "answer"],
  ["geth", call, -32_000, "max fee per gas less than block base fee: address 0x1", "answer"],
  ["geth", call, -32_000, "header not found", "behind"],
  ["Base", "eth_getProof", -32_603, "no state found for block number 606", "behind"],
  ["geth", call, -32_000, "missing trie node 1234 (path ) state 0x12 is not available", "unable"],
  ["geth", call, -32_602, "invalid argument 0: json: cannot unmarshal string", "answer"],
  ["geth", receipt, -32_000, "transaction indexing is in progress", "unable"],
  ["geth", logs, -32_000, "unknown block", "behind"],
  ["geth", logs, -32_602, "block range extends beyond current head block", "behind"],
  ["geth", logs, -32_602, "exceed maximum block range 5000", "tooLarge"],
  ["geth", logs, -32_002, "request timed out", "tooLarge"],
  ["geth", logs, 4444, "pruned history unavailable", "unable"],

  ["Erigon", send, -32_000, "existing tx with same hash", "known"],
  ["Erigon", send, -32_000, "could not replace existing tx", "answer"],
  ["Erigon", send, -32_000, "fee too low", "answer"],
  ["Erigon", call, -32_000, "block not found: 1234", "behind"],
  [
    "Erigon",
    logs,
    -32_602,
    "query block range exceeds server limit, narrow your filter",
    "tooLarge",
  ],
  ["Erigon", logs, -32_602, "query returns too many logs, narrow your filter", "tooLarge"],

  ["Nethermind", send, -32_010, "AlreadyKnown", "known"],
  ["Nethermind", send, -32_010, "OldNonce, Current nonce: 7, nonce of rejected tx: 3", "answer"],
  ["Nethermind", send, -32_010, "FeeTooLowToCompete", "answer"],
  ["Nethermind", send, -32_010, "InsufficientFunds, Account balance: 0", "answer"],
  ["Nethermind", send, -32_010, "ReplacementNotAllowed", "answer"],
  ["Nethermind", call, -32_001, "Could not find block 0x12", "behind"],
  [
    "Nethermind",
    logs,
    -32_005,
    "Too many logs requested. Max logs per response is 100.",
    "tooLarge",
  ],

  ["Besu", send, -32_000, "Known transaction", "known"],
  ["Besu", send, -32_001, "Nonce too low", "answer"],
  ["Besu", send, -32_004, "Upfront cost exceeds account balance", "answer"],
  ["Besu", send, -32_005, "Transaction gas limit exceeds block gas limit", "answer"],
  ["Besu", send, -32_009, "Gas price below configured minimum gas price", "answer"],
  ["Besu", call, -32_602, "Invalid block param (block not found)", "behind"],
  ["Besu", call, -32_000, "World state unavailable", "unable"],
  ["Besu", call, -32_008, "Initial sync is still in progress", "unable"],
  ["Besu", logs, -32_005, "Requested range exceeds maximum RPC range limit", "tooLarge"],

  ["Reth", send, -32_000, "already known", "known"],
  ["Reth", call, -32_001, "block not found: hash 0x12", "behind"],
  ["Reth", logs, -32_602, "query exceeds max block range 100000", "tooLarge"],
  ["Reth", logs, -32_602, "query exceeds max results 20000, retry with the range 1-5", "tooLarge"],
  [
    "Reth",
    logs,
    -32_602,
    "block range extends beyond current head block: requested 9, head 8",
    "behind",
  ],

  ["proxyd", count, -32_016, "over rate limit", "busy", 429],
  ["proxyd", send, -32_017, "sender is over rate limit", "busy", 429],
  ["proxyd", count, -32_012, "backend is over capacity", "busy", 429],
  ["proxyd", count, -32_018, "backend is currently not healthy to serve traffic", "unable", 503],
  ["proxyd", logs, -32_011, "no backend is currently healthy to serve traffic", "unable", 503],
  ["proxyd", call, -32_019, "block is out of range", "behind", 400],
  ["proxyd", logs, -32_602, "block range is too large", "tooLarge", 400],
  ["proxyd", logs, -32_020, "backend response too large", "tooLarge", 500],
  ["proxyd", count, -32_601, "rpc method is not whitelisted", "unable", 403],

  [
    "Alchemy",
    count,
    429,
    "Your app has exceeded its compute units per second capacity. See /throughput",
    "busy",
    429,
  ],
  ["Alchemy", logs, 429, "Monthly capacity limit exceeded. Upgrade at /billing", "unable", 429],
  ["Alchemy", logs, -32_600, "Must be authenticated!", "unable", 401],
  [
    "Alchemy",
    logs,
    -32_600,
    "Under the Free tier plan, you can make eth_getLogs requests with up to a 10 block range.",
    "tooLarge",
    400,
  ],
  ["Alchemy", logs, -32_602, "Log response size exceeded. Try fewer blocks", "tooLarge"],

  ["Infura", count, -32_005, "daily request count exceeded, request rate limited", "unable", 429],
  ["Infura", logs, -32_005, "project ID request rate exceeded", "busy", 429],
  ["Infura", count, -32_002, "rejected due to project ID settings", "unable", 403],
  ["Infura", logs, -32_005, "query returned more than 10000 results", "tooLarge"],
  ["Infura", logs, -32_005, "query timeout exceeded", "tooLarge"],

  [
    "QuickNode",
    logs,
    -32_007,
    "50/second request limit reached - reduce calls per second or upgrade at /billing/plan",
    "busy",
    429,
  ],
  ["QuickNode", call, -32_012, "credits limited to 6000/sec", "busy"],
  ["QuickNode", logs, -32_614, "eth_getLogs is limited to a 10,000 range", "tooLarge", 413],

  ["nobody", count, -32_000, "words that are new", "unable"],
  ["nobody", logs, -32_000, "words that are new", "tooLarge"],
];

for (const [from, method, code, message, kind, status = 200] of rows) {
  test(`${from} refuses ${method} with "${message}": ${kind}`, () => {
    expect(classifyRefusal({ code, message, revertData: null, method, status })).toBe(kind);
  });
}

test("an RPC error with revert data counts as the chain's result, whatever its message", () => {
  const refused = { code: -32_000, message: "daily special", method: "eth_call", status: 200 };
  expect(classifyRefusal({ ...refused, revertData: "0x" })).toBe("answer");
});

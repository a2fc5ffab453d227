/**
 * Classifies an endpoint's errors. Endpoints put everything into JSON-RPC errors: the chain's result for a call, and
 * problems of the endpoint itself, such as its limits. Their codes contradict one another, so the message text mostly
 * decides. Code that handles an endpoint's error calls `classifyError` (rpc.ts).
 */
export type RefusalKind =
  /** The chain's own result: a revert, or a rule for transactions. Other endpoints would return the same. */
  | "answer"
  /** The endpoint has this transaction already. */
  | "known"
  /** The server that handled the call lacks a block that the endpoint's other servers have: retry at once. */
  | "behind"
  /** The endpoint's rate limit is exceeded: wait, or call another endpoint. */
  | "busy"
  /** Only for `eth_getLogs`: ask for fewer blocks. */
  | "tooLarge"
  /** This endpoint cannot serve the call, whatever the chain's state: try another one. */
  | "unable";

/** An error as the endpoint sent it, and the method that was called. */
export type RpcErrorDetails = {
  readonly code: number;
  readonly message: string;
  readonly revertData: string | null;
  readonly method: string;
  /** The HTTP status. */
  readonly status: number;
};

/** The first matching row decides. The order matters, because some messages match several rows. */
const patterns: readonly (readonly [RefusalKind, RegExp])[] = [
  ["known", /already ?(known|imported)|\bknown transaction|existing tx with same hash/i],
  ["answer", /revert|vm (execution|exception)|invalid ?(fe)?(opcode|jump)|out ?of ?gas/i],
  ["answer", /nonce|underpriced|replace existing tx|replacement ?not ?allowed/i],
  ["answer", /fee ?too ?low|gas price (is )?(below|too low)|per gas (less|exceeds|higher)/i],
  [
    "answer",
    /insufficient ?(funds|balance)|(upfront|overall) cost exceeds|exceeds .{0,20}\bcap\b/i,
  ],
  ["answer", /intrinsic ?gas|gas required exceeds|gas limit/i],
  ["behind", /(header|block|resource)\b.{0,80}\bnot found|unknown (block|header)/i],
  ["behind", /(cannot|could not) find (block|header)|block ?(is )?out ?of ?range/i],
  ["behind", /beyond current head|invalid block range|no state found for block/i],
  [
    "tooLarge",
    /\brange\b.{0,40}(too|exceed|limit|max|should work)|(exceed|limit|max|up to).{0,40}\brange\b/i,
  ],
  [
    "tooLarge",
    /more than [\d,]+ (results|logs)|too many (logs|results)|max(imum)? (results|response|logs)/i,
  ],
  ["tooLarge", /response (size )?(is )?(exceeded|too (big|large))|blocks distance|query time/i],
  ["busy", /(per|\/) ?sec/i],
  ["unable", /\bdaily\b|\bmonthly\b|capacity limit|quota|billing|\b(your|current) plan\b/i],
  ["busy", /rate.{0,9}(limit|exceeded)|too many requests|(request|credits?) limit|over capacity/i],
  ["unable", /authenticat|authori[sz]|forbidden|api.?key|project id|access/i],
  ["unable", /indexing|syncing|sync is|healthy|offline|no backend|disabled|not enabled/i],
  ["unable", /missing trie node|pruned|state\b.{0,80}\b(un|not )available|whitelisted/i],
  ["unable", /(method|module)\b.{0,80}\b(not|unsupported)|unsupported method/i],
];

const kindByCode: Readonly<Record<number, RefusalKind>> = {
  3: "answer",
  429: "busy",
  [-32_005]: "busy",
  [-32_601]: "unable",
};

const kindByStatus: Readonly<Record<number, RefusalKind>> = {
  401: "unable",
  402: "unable",
  403: "unable",
  413: "tooLarge",
  429: "busy",
  503: "unable",
};

export function classifyRefusal(details: RpcErrorDetails): RefusalKind {
  const { code, message, revertData, method, status } = details;
  if (revertData !== null) return "answer";
  const [kindByMessage] = patterns.find(([, pattern]) => pattern.test(message)) ?? [];
  const kind = kindByMessage ?? kindByCode[code] ?? kindByStatus[status];
  // Endpoints report an oversized block range in too many different ways to list them all. So an unknown error is
  // treated as one, because retrying with half the range is cheap.
  if (method === "eth_getLogs") return kind ?? "tooLarge";
  if (kind === "tooLarge") return "unable";
  return kind ?? (code === invalidParameters ? "answer" : "unable");
}

const invalidParameters = -32_602;

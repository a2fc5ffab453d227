/**
 * The clauses of section 17 that protect an anchor when all hosts are bad, each with the name of its rule in `rules/anchors.ts`.
 * The other rules there keep a minority from stopping the cluster, or only end an overtaken log sooner.
 */
export const clauses = {
  "17.1": "only one log anchors between two cold starts",
  "17.2 adopt": "no leader adopts an overtaken log",
  "17.2 accept": "no member accepts a cold start behind an overtaken log",
  "17.2 sign": "no member signs an overtaken log",
  "17.4 gone on": "a cold start is void if its log has gone on",
  "17.4 left": "a cold start is void for a boot that has lost its beginning",
  "17.4 lacks": "a cold start is void if the log lacks its earlier term-start",
  "17.5 behind": "a boot does not count while it is behind the log that it left",
  "17.5 passed over": "a promise does not count if its log was passed over",
  "17.6 follower": "a follower commits only once it has reached the leader's beginning",
  "17.6 promise": "a promise's commit index counts only within its beginning",
  "17.6 response": "a forwarded write's response counts only in its own term",
  "17.7 snapshot": "no snapshot ends in inherited entries",
  "17.7 checkpoint": "no checkpoint from before a cold start is signed under its name",
  "17.8": "entries lead through the last compacted one",
} as const;

export type Clause = keyof typeof clauses;

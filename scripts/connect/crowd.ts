/**
 * All sidecars of a cluster notice the same event at the same moment. Members report how many there are, and each sidecar
 * delays its reaction by a random part of a time that grows with that number. So all of them together cause work at a
 * fixed rate, and a few sidecars hardly wait.
 */

/** The time that each further sidecar adds. */
const spacingsMs = {
  /** A handshake with a member that has failed. */
  handshake: 30,
  /** A workload's quote, which a member has to verify. */
  signIn: 40,
  /** A verification while only one verified member is healthy. */
  urgentVerification: 30,
  /** A verification after a change while none is, so that apps are waiting. */
  outageVerification: 2,
  /** It takes two or three calls at each RPC endpoint, and small plans allow 20 a second. */
  verification: 150,
  /** A check that may be repeated for ever. */
  routine: 300,
} as const;

/** Anybody can open connections to a member, so a larger number must not prolong the delays. */
const crowdSizeMax = 1_000;
/** An attempt that fails after this time gets the longest back-off. */
const slowAttemptMs = 5_000;

/** @returns the time over which that many sidecars spread this kind of work */
export function computeSpreadMs(work: keyof typeof spacingsMs, crowdSize: number): number {
  return spacingsMs[work] * (Math.min(crowdSize, crowdSizeMax) - 1);
}

/** The fewer healthy members a sidecar has, the sooner it looks for another one. */
export function computeVerificationSpreadMs(healthyCount: number, crowdSize: number): number {
  if (healthyCount === 0) return computeSpreadMs("outageVerification", crowdSize);
  return computeRepetitionSpreadMs(healthyCount, crowdSize);
}

/**
 * For a verification that is only repeated, without a sign that anything has changed. An outage does not make it urgent: the
 * members need the same RPC plan for their cold start.
 */
export function computeRepetitionSpreadMs(healthyCount: number, crowdSize: number): number {
  return computeSpreadMs(healthyCount === 1 ? "urgentVerification" : "verification", crowdSize);
}

/** @returns the lower median, which the connections to a single member cannot raise */
export function estimateCrowdSize(reported: readonly number[]): number {
  return reported.toSorted((a, b) => a - b)[Math.floor((reported.length - 1) / 2)] ?? 1;
}

/**
 * The pause after an attempt that has failed. An overloaded member fails slowly, and would stay overloaded if all sidecars tried
 * again at once. So the pause grows with the time that the attempt took.
 */
export function drawBackOffMs(
  work: keyof typeof spacingsMs,
  crowdSize: number,
  tookMs: number,
): number {
  return Math.random() * computeSpreadMs(work, crowdSize) * Math.min(1, tookMs / slowAttemptMs);
}

/**
 * Most apps have one connection, so each sidecar of a crowd takes the members in its own random order. With a common order,
 * all apps of a failed member would move to the same other member.
 *
 * @returns a function that returns the members, beginning with the one whose turn it is
 */
export function createRoundRobin(crowdSize: () => number) {
  const ranks = new Map<string, number>();
  let index = 0;

  function findRank(endpoint: string): number {
    if (!ranks.has(endpoint) && crowdSize() > 1) ranks.set(endpoint, Math.random());
    return ranks.get(endpoint) ?? 0;
  }

  return <Member extends { readonly endpoint: string }>(members: readonly Member[]): Member[] => {
    const order = members.toSorted((a, b) => findRank(a.endpoint) - findRank(b.endpoint));
    index = (index + 1) % Math.max(1, order.length);
    return [...order.slice(index), ...order.slice(0, index)];
  };
}

/** Limits how many slow requests run concurrently. No address gets more slots than it leaves free for others. */
export type FairLimiter = {
  /**
   * @param address the client's address
   * @param sharers how many such limits guard the same resource: one address gets at most half of all of them together
   * @returns a function that releases the slot, to be called once; null if no slot is free
   */
  take(address: string, sharers?: number): (() => void) | null;
};

/** @param slotsMax the total number of slots */
export function createFairLimiter(slotsMax: number): FairLimiter {
  const taken: string[] = [];
  return {
    take(address, sharers = 1) {
      const own = taken.filter((one) => one === address).length;
      if (taken.length + (2 * sharers - 1) * own >= slotsMax) return null;
      taken.push(address);
      return () => taken.splice(taken.indexOf(address), 1);
    },
  };
}

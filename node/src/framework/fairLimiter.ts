/** Limits how many slow requests run concurrently. No address gets more slots than it leaves free for others. */
export type FairLimiter = {
  /**
   * @param address the client's address
   * @param limiterCount how many limiters guard the same resource. One address gets at most half of their combined
   * slots
   * @returns a function that releases the slot, to be called once; null if no slot is free
   */
  tryAcquire(address: string, limiterCount?: number): (() => void) | null;
};

/** @param slotsMax the total number of slots */
export function createFairLimiter(slotsMax: number): FairLimiter {
  const slotHolders: string[] = [];
  return {
    tryAcquire(address, limiterCount = 1) {
      const slotsOfAddress = slotHolders.filter((holder) => holder === address).length;
      if (slotHolders.length + (2 * limiterCount - 1) * slotsOfAddress >= slotsMax) return null;
      slotHolders.push(address);
      return () => slotHolders.splice(slotHolders.indexOf(address), 1);
    },
  };
}

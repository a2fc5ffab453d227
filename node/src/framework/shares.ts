/** Limits how many slow requests run at a time. No address gets more places than it leaves free for others. */
export type Shares = {
  /**
   * @param address the client's address
   * @param sharers how many such limits guard the same resource: one address gets at most half of all of them together
   * @returns a function that gives the place back, to be called once; null if no place is free
   */
  take(address: string, sharers?: number): (() => void) | null;
};

/** @param most how many places there are */
export function createShares(most: number): Shares {
  const taken: string[] = [];
  return {
    take(address, sharers = 1) {
      const own = taken.filter((one) => one === address).length;
      if (taken.length + (2 * sharers - 1) * own >= most) return null;
      taken.push(address);
      return () => taken.splice(taken.indexOf(address), 1);
    },
  };
}

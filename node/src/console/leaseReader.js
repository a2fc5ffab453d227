/** Reads leases through etcd's API, which needs one request for each lease. */
import { isDenial } from "./api.js";
import { callEtcd } from "./etcd.js";

/**
 * @typedef {object} Lease
 * @property {string} id decimal
 * @property {{ leftSeconds: number, grantedSeconds: number } | "ended" | "denied"} time
 * @property {readonly string[] | null} keys in base64; null if the user may not read them all
 */

/** A longer list of keys is read only once: it is a large response, and may cost a log entry. */
const refreshedKeysMax = 100;

/** The reader remembers responses that are expensive to repeat. Create a new one to forget them. */
export function createLeaseReader() {
  /** @type {Map<string, Lease["keys"]>} */
  const rememberedKeys = new Map();
  /** @type {Set<string>} */
  const deniedIds = new Set();
  /** @type {readonly string[]} */
  let ids = [];
  let listedMs = Number.NEGATIVE_INFINITY;

  /** Sorted by id, because the order of expiry changes with every renewal. */
  async function list() {
    // A long list is kept for a millisecond per lease, which limits the load on the node.
    if (ids.length > 1_000 && performance.now() - listedMs < ids.length) return ids;
    const { leases = [] } = await callEtcd("lease/leases", {});
    ids = leases
      .map(({ ID }) => ID)
      .sort((a, b) => a.length - b.length || Number(a > b) - Number(a < b));
    listedMs = performance.now();
    return ids;
  }

  /**
   * @param {string} id
   * @returns {Promise<Lease>}
   */
  async function read(id) {
    if (deniedIds.has(id)) return { id, time: "denied", keys: null };
    const remembered = rememberedKeys.get(id);
    try {
      const response = await callEtcd("lease/timetolive", {
        ID: id,
        keys: remembered === undefined,
      });
      const { TTL = "0", grantedTTL = "0", keys = [] } = response;
      if (TTL === "-1") return { id, time: "ended", keys: [] };
      if (keys.length > refreshedKeysMax) rememberedKeys.set(id, keys);
      const time = { leftSeconds: Number(TTL), grantedSeconds: Number(grantedTTL) };
      return { id, time, keys: remembered === undefined ? keys : remembered };
    } catch (error) {
      if (!isDenial(error)) throw error;
      // A user who may not read the keys may still read the time, unless the lease is private.
      if (remembered === undefined) rememberedKeys.set(id, null);
      else deniedIds.add(id);
      return read(id);
    }
  }

  return { list, read };
}

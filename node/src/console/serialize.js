/** Keeps a view's requests in order, so that a slow response neither piles up nor replaces a newer one. */

/**
 * Calls that arrive while `task` runs share one further run, which starts when that one has ended.
 *
 * @param {() => Promise<void>} task must not reject
 * @returns {() => Promise<void>}
 */
export function serialize(task) {
  /** @type {Promise<void> | null} */
  let current = null;
  /** @type {Promise<void> | null} */
  let queued = null;

  /** @returns {Promise<void>} */
  function run() {
    if (current === null) {
      current = task().finally(() => {
        current = null;
      });
      return current;
    }
    queued ??= current.then(() => {
      queued = null;
      return run();
    });
    return queued;
  }

  return run;
}

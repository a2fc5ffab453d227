/**
 * Resolves every name under `.localhost` to the loopback address, as RFC 6761 recommends and few systems do. The simulated
 * gateway's names are there.
 */

/** For this process. Other processes get it as text, so it cannot use anything outside itself. */
export function resolveLocalhostNames(): void {
  const dns = process.getBuiltinModule("node:dns");
  const { lookup } = dns;
  Object.assign(dns, {
    lookup: (name: string, ...rest: unknown[]): unknown =>
      Reflect.apply(lookup, dns, [name?.endsWith(".localhost") ? "127.0.0.1" : name, ...rest]),
  });
}

/** The argument of `--import`. A data URL is the same in a clone, in a bundle and in the installed package. */
export const localhostNamesModule = `data:text/javascript;base64,${Buffer.from(`(${resolveLocalhostNames})()`).toString("base64")}`;

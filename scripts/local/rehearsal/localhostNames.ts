/**
 * Makes this process resolve every name under `.localhost` to the loopback address, as RFC 6761 recommends and few
 * systems do. The simulated gateway's names are there. Load it with `--import`.
 */
import dns from "node:dns";

const { lookup } = dns;

Object.assign(dns, {
  lookup: (name: string, ...rest: unknown[]): unknown =>
    Reflect.apply(lookup, dns, [name?.endsWith(".localhost") ? "127.0.0.1" : name, ...rest]),
});

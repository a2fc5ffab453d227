import { toBytes } from "../store/bytes.ts";

/** The ordinary key of the service `counter`, with its number as decimal text. The log's pages show each write to it. */
export const counterKey = toBytes("dstack-cluster/counter");

/** The names of the commands behind etcd's API. */
import type { authHandlers } from "./authHandlers.ts";
import type { storeHandlers } from "./storeHandlers.ts";

export type EtcdCommand = keyof typeof storeHandlers | keyof typeof authHandlers;

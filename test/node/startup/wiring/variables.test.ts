/** Every variable either has a test of its effect on a running node in this folder, or is listed here. */

import { expect, test } from "vitest";
import { variableNames } from "../../../../node/src/config/config.ts";
import type { VariableName } from "./testBed.ts";
import { deploymentVariables, listTestedVariables } from "./testedVariables.ts";

/** If the node ignored one of these, it would accept, reveal and lose nothing that it otherwise would not. */
const guardingNothing: Readonly<Record<string, readonly VariableName[]>> = {
  "addresses without which no test here would reach its node": [
    "DSTACK_SIMULATOR_ENDPOINT",
    "ENDPOINT",
    "PEER_ENDPOINT",
    "GATEWAY_DOMAIN",
    "HTTP_PORT",
    "PEER_PORT",
  ],
  "the pace of the protocol": ["HEARTBEAT_MS", "VOTE_FALLBACK_MS"],
  "reports, and the form of responses": [
    "LOG_LEVEL",
    "LOG_DIR",
    "LOCAL_CLUSTER",
    "SNAKE_CASE",
    "SHARED_PORTS_FILE",
  ],
  "where an optional feature finds another system": [
    "BACKUP_S3_STYLE",
    "DATABASE_URL",
    "DATABASE_PASSWORD",
    "IPFS_API_URL",
    "REPUTATION_BOOK",
    "REPUTATION_RPC_URLS",
  ],
};

test("each variable is either tested in a running node, or listed as guarding nothing", () => {
  const covered = [
    ...new Set(listTestedVariables(import.meta.dirname)),
    ...deploymentVariables,
    ...Object.values(guardingNothing).flat(),
  ];
  expect(covered.toSorted()).toEqual(variableNames.toSorted());
});

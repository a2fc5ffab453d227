/** Deploys an ERC-20 token, gives it away, and keeps the balances that follow from its events. */

import { service, table, z } from "../../../../node/src/framework/service.ts";
import { contract } from "../../../../node/src/services/contracts/library.ts";
import { clusterTokenAbi } from "../../../../scripts/optional/contracts/governance.abi.ts";
import { clusterTokenBytecode } from "../../../../scripts/optional/contracts/governance.bytecode.ts";

export const faucet = service("faucet", { received: table(z.array(z.int()), { private: true }) });

const token = contract(faucet, "token", {
  abi: clusterTokenAbi,
  bytecode: clusterTokenBytecode,
  args: ({ wallet }) => ["Test", "TST", wallet, 1_000n] as const,
});

token.on("Transfer", (c, { to, value }) => {
  c.received.set(to, [...(c.received.get(to) ?? []), Number(value)]);
});

faucet
  .query("GET /token", (c) => token.address(c) ?? null)
  .query("GET /received/:who", (c) => c.received.get(c.params.who) ?? [])
  .command("POST /gifts/:who", { body: z.int() }, (c) =>
    token.call(c, "transfer", [c.params.who as `0x${string}`, BigInt(c.body)]),
  );

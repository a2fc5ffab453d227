/**
 * The reputation service. Each time, its leader dies after sending a transaction and before recording that it is
 * done.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { AnyService } from "../../../../node/src/framework/anyService.ts";
import { createReputationService } from "../../../../node/src/optional/reputation/index.ts";

const { DATA_DIR: folder = "", REPUTATION_BOOK: address = "", REPUTATION_RPC_URLS } = process.env;
const book = { address, rpcUrls: REPUTATION_RPC_URLS?.split(",") };

export const reputation = createReputationService(address === "" ? null : book);

type Effects = AnyService["effects"];
const effects = reputation.effects as Map<string, NonNullable<ReturnType<Effects["get"]>>>;
const write = effects.get("write");
if (write === undefined) throw new Error("the service writes no more by an effect of this name");
effects.set("write", {
  ...write,
  async run(input, doing) {
    const isSent = await write.run(input, doing);
    // Next to the members' own folders, so that the next leader finds it.
    const marker = join(folder, "..", `written-${doing.id}`);
    if (isSent === true && !existsSync(marker)) {
      writeFileSync(marker, "");
      process.kill(process.pid, "SIGKILL");
    }
    return isSent;
  },
});

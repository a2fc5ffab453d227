/** Lets a test decide when the test bed's chain mines an anchor, and what it shows. */
import { unreachable } from "../../../../node/src/chain/errors.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import type { Adapters } from "../../../../node/src/startup/adapters.ts";
import type { createTestBed } from "./testBed.ts";

export function controlAnchors(bed: ReturnType<typeof createTestBed>) {
  const contract = {
    shown: {} as Partial<ContractView>,
    anchorsOneLog: true as boolean | null,
    canPay: true,
    isReadable: true,
    sentCount: 0,
    beforeMining: async (_sender: string): Promise<unknown> => null,
    logRoot: null as string | null,
  };
  const openChain: Adapters["openChain"] = async (options) => {
    const chain = await bed.chain.open(options);
    return {
      ...chain,
      anchorsOneLog: async () => contract.anchorsOneLog,
      canPayForApps: () => contract.canPay,
      async read() {
        if (!contract.isReadable) throw unreachable("it is down");
        const read = await chain.read();
        return { ...read, view: { ...read.view, ...contract.shown } };
      },
      async anchor({ checkpoint: { beginning, index, logRoot } }) {
        contract.sentCount += 1;
        await contract.beforeMining(options.wallet.address);
        contract.shown = {
          anchor: { beginning, index, logRoot: hash(contract.logRoot ?? logRoot) },
        };
      },
    };
  };
  return { contract, openChain };
}

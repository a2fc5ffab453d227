/** The contract's owner, who declares a scenario's recoveries. */
import { type Call, countRecoveries } from "../contract/ledger.ts";
import { declareRecovery } from "../contract/recoveries.ts";
import type { Recovery } from "../scenarioType.ts";
import { blocksKept } from "../world/chain.ts";
import { every, type World } from "../world/world.ts";

/** Sends the declaration now, and again whenever the contract lacks it, until the scenario takes it back. */
export function keepDeclaring(world: World, number: number, recovery: Recovery): void {
  const { chain, queue, scenario } = world;
  const { genesisSize, takenBackAfterMs } = recovery;
  const isDeclared = () => countRecoveries(chain.contract()) >= number;
  let isWanted = true;
  const call: Call = (before, chainTimeMs) =>
    isWanted ? declareRecovery(number, genesisSize)(before, chainTimeMs) : null;

  function send(): boolean {
    if (isWanted && !isDeclared()) chain.send(null, { name: `recovery ${number}`, call });
    return isWanted;
  }

  function takeBack(): void {
    isWanted = false;
    for (let depth = 0; depth < blocksKept && isDeclared(); depth += 1) chain.reorganise(1, 0);
    if (isDeclared()) throw new Error(`expected the chain to take recovery ${number} back`);
  }

  send();
  every(world, 10 * scenario.heartbeatMs, send);
  if (takenBackAfterMs !== null) queue.after(takenBackAfterMs, takeBack);
}

/** What a plan counts besides gas. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { feeOracle } from "../../../node/src/chain/wallet/dataFee.ts";
import { main as deploy } from "../../../scripts/deploy/main.ts";
import { startAnvil } from "../../support/anvil.ts";
import { temporaryFolder } from "../../support/folders.ts";

type PlannedStep = {
  readonly data: string;
  readonly valueWei: bigint;
  readonly costWeiMax: bigint;
};

const operator = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8";
/** Returns its argument times 16, so a byte costs 16 wei. */
const oracleCode = "0x60043560100260005260206000f3";

test("a plan shows the monthly RPC calls, and adds a rollup's data fee to costs and wallets", async () => {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const folder = temporaryFolder();
  await deploy([
    "--rehearse",
    "--rpc",
    anvil.url,
    "--record",
    join(folder, "none"),
    "--dir",
    folder,
  ]);
  const dir = join(folder, "rehearsal");
  async function planNewMember() {
    const { text, document } = await deploy([
      ...["--dir", dir, "--record", join(dir, "releases.json"), "--dry-run"],
      ...["--rpc", anvil.url, "--unlocked", operator],
      ...["--members", "4", "--member", `node4=0x${"a4".repeat(20)}`],
    ]);
    const { missing } = document as { readonly missing: readonly PlannedStep[] };
    const transfer = missing.findLast(({ data }) => data === "0x") ?? expect.fail("no transfer");
    return { text, funds: transfer.valueWei, fee: transfer.costWeiMax - transfer.valueWei };
  }
  const plain = await planNewMember();
  expect(plain.text).toContain("RPC calls: about 470,000 a month to each endpoint");

  await anvil.rpc("anvil_setCode", [feeOracle, oracleCode]);
  const rollup = await planNewMember();
  expect(rollup.fee - plain.fee).toBe(2n * 16n * 150n);
  expect(rollup.funds - plain.funds).toBe(2n * 16n * (1_450n + 90n * (250n + 750n)));
});

/** `deploy --governed`, from a rehearsal to a vote. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import { main } from "../../../../scripts/deploy/main.ts";
import {
  pace,
  readGovernanceAddresses,
} from "../../../../scripts/optional/contracts/governance.ts";
import { main as governanceCommand } from "../../../../scripts/optional/governance/main.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";

test("a rehearsal with --rpc leaves that chain running, and explains how governance takes ownership", async () => {
  const dir = temporaryFolder();
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const chain = ["--rpc", anvil.url];
  const none = ["--record", join(dir, "none.json")];
  const rehearsed = await main([
    "--rehearse",
    ...chain,
    ...none,
    "--dir",
    dir,
    "--governed",
    developmentAccount,
  ]);
  const { contract = "" } = rehearsed.document as { readonly contract?: string };
  const [, options = "", governance = ""] =
    /'acceptOwnership\(\)'( --rpc \S+ --governance (0x\w{40}))/.exec(rehearsed.text ?? "") ?? [];
  expect(options).toContain(anvil.url);
  expect(rehearsed.text).toContain(`governance propose --call ${contract} 'acceptOwnership()'`);

  expect(rehearsed.text).toMatch(
    new RegExp(`governance stake .* --unlocked ${developmentAccount}\\n`),
  );
  expect(rehearsed.text).not.toContain("--account");
  const [, command = ""] = /npx dstack-cluster deploy (.*)$/.exec(rehearsed.text ?? "") ?? [];
  const resumed = await main([...command.split(" "), "--dry-run"]);
  expect(resumed).toMatchObject({ exitCode: 0, document: { contract } });

  // Replaces a vote by its effect.
  const { timelock } = await readGovernanceAddresses(
    createRpcEndpoint(anvil.url, 0, patienceMs),
    governance,
  );
  await anvil.rpc("anvil_impersonateAccount", [timelock]);
  await anvil.rpc("anvil_setBalance", [timelock, "0xde0b6b3a7640000"]);
  await anvil.rpc("eth_sendTransaction", [{ from: timelock, to: contract, data: "0x79ba5097" }]);
  const rehearsal = join(dir, "rehearsal");
  const rehearsalArgs = ["--dir", rehearsal, "--record", join(rehearsal, "releases.json")];
  const again = await main([...chain, ...rehearsalArgs, "--unlocked", developmentAccount, "--yes"]);
  expect(again.text).toContain(`It belongs to its governance, ${governance}.`);
  expect(again.text).not.toContain("acceptOwnership");

  // The tokens belong to the operator who signed first, and he lends them. New ones need a vote.
  const [, operator = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  const advanceTime = async (seconds: number) => {
    await anvil.rpc("evm_increaseTime", [seconds]);
    await anvil.rpc("evm_mine");
  };
  const fourth = ["--members", "4", "--member", `node4=0x${"a4".repeat(20)}`];
  const deploy = (by: string) =>
    main([...chain, ...rehearsalArgs, "--unlocked", by, "--yes", ...fourth]);
  const incomplete = await deploy(developmentAccount);
  expect(incomplete).toMatchObject({
    exitCode: 1,
    text: expect.stringContaining("run this command again"),
  });
  const [, proposing = ""] =
    /npx dstack-cluster governance (propose .*)/.exec(incomplete.text ?? "") ?? [];
  expect(proposing).toContain(`'mintNodeAccess(address,string)' ${operator} node4 --rpc`);
  const voting = [...chain, "--governance", governance, "--unlocked", developmentAccount, "--yes"];
  await governanceCommand(["stake", "200000", ...voting]);
  await advanceTime(1);
  const words = proposing.replaceAll("'", "").split(" ");
  const { id } = (await governanceCommand([...words, "--yes"])).document as { readonly id: string };
  await advanceTime(pace.votingDelay + 1);
  await governanceCommand(["vote", id, "for", ...voting]);
  await advanceTime(pace.votingPeriod);
  await governanceCommand(["carry", id, ...voting]);
  await advanceTime(pace.delay);
  await governanceCommand(["carry", id, ...voting]);
  expect(await deploy(operator)).toMatchObject({
    exitCode: 0,
    text: expect.stringMatching(/node4 {2}may register/),
  });
});

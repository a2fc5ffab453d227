/** Peers that connect with an invalid boot key or attestation. */
import { expect } from "vitest";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { createBootIdentity, tlsOptions } from "../../../node/src/transport/identity.ts";
import { type Anvil, rpc } from "../../support/anvil.ts";
import { deployMembership } from "../../support/membership.ts";
import type { Arena } from "./kit/arena.ts";
import {
  connectToPeer,
  createBoot,
  ecdsaIdentity,
  expectRejected,
  fetchBlock,
  impersonate,
  openEnclaveAt,
} from "./kit/attacker.ts";
import { encodeRegistration } from "./kit/contract.ts";
import { getNodeName, sameAppArgs, startMachine } from "./kit/machines.ts";
import { patience } from "./kit/patience.ts";

export async function withoutBootKey(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(0);
  await expectRejected(connectToPeer(arena.peerPort(0), { minVersion: "TLSv1.3" }));
  await witness.rejected({ reason: "certificate", detail: /Ed25519/ });
  await expectRejected(connectToPeer(arena.peerPort(0), tlsOptions(ecdsaIdentity())));
  await expect
    .poll(() => witness.counted("peer_rejected_total", 'reason="certificate"'), patience)
    .toBeGreaterThanOrEqual(2);
  await arena.goesOn(mandate);
}

export async function replayedQuote(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(0);
  const [proof, identity] = await Promise.all([arena.proofOf(1), createBootIdentity()]);
  await expectRejected(arena.greet(0, { identity, proof }));
  await witness.rejected({ reason: "replay", detail: new RegExp(proof.bootKey) });

  const { bootKey } = identity;
  await expectRejected(arena.greet(0, { identity, proof: { ...proof, bootKey } }));
  const { fault } = await witness.rejected({
    reason: "proof",
    check: "quote.reportDataMismatch",
  });
  expect(fault?.actual).toMatch(/^[0-9a-f]{128}$/);
  expect(fault?.expected).toMatch(/^[0-9a-f]{128}$/);
  expect(fault?.actual).not.toBe(fault?.expected);
  await arena.goesOn(mandate);
}

export async function quoteForAnotherContract(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(1);
  const enclave = await openEnclaveAt(arena.agentOf(2));
  const { rpcUrl } = arena.cluster;
  const anvil: Pick<Anvil, "rpc"> = {
    rpc: (method, params = []) => rpc(rpcUrl, method, params),
  };
  const { kmsRoot, appId } = enclave;
  const second = await deployMembership(anvil, { kmsRoot, appId, genesisSize: 1 });
  const other = { ...arena.of, contract: second.contract.toLowerCase() };
  const attacker = await createBoot(enclave, { of: other, rpcUrl });

  await expectRejected(arena.greet(1, attacker, other));
  await witness.rejected({ reason: "cluster", detail: new RegExp(other.contract) });
  await expectRejected(arena.greet(1, attacker));
  await witness.rejected({ reason: "proof", check: "quote.reportDataMismatch" });
  await arena.goesOn(mandate);
}

export async function debuggableMachine(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(0);
  const { sockets } = await startMachine({
    names: [getNodeName(arena, 2)],
    faults: ["debug"],
    args: sameAppArgs(arena),
  });
  await expectRejected(arena.greet(0, await arena.bootOf(await openEnclaveAt(sockets[0] ?? ""))));
  const { fault } = await witness.rejected({ reason: "proof", check: "debug attribute" });
  expect(fault).toMatchObject({ code: "quote.rejected", expected: "clear" });
  expect(fault?.actual).toMatch(/^set/);
  await arena.goesOn(mandate);
}

export async function anotherTenant(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(0);
  const { sockets } = await startMachine({ names: ["node1"], args: ["--app-id", "7e".repeat(20)] });
  const tenant = await openEnclaveAt(sockets[0] ?? "");
  expect(tenant.wallet.address).not.toBe((await arena.proofOf(0)).wallet);

  await expectRejected(arena.greet(0, await arena.bootOf(tenant)));
  const { address } = tenant.wallet;
  await witness.rejected({ reason: "not-a-member", detail: new RegExp(address) });
  const victim: MemberId = (await arena.proofOf(2)).wallet;
  await expectRejected(arena.greet(0, await arena.bootOf(impersonate(victim, tenant))));
  const { fault } = await witness.rejected({ reason: "proof", check: "quote.walletMismatch" });
  expect(fault).toMatchObject({ expected: victim, actual: address });

  // Even with a token, dstack's keys of another app give no access.
  const tokenId = await arena.chain.mint(address);
  const { bootKey } = await createBootIdentity();
  const data = await encodeRegistration(tenant, tokenId, bootKey);
  const [, root] =
    /^invalidkmssignature\(0x[0-9a-f]{40}, (0x[0-9a-f]{40})\)$/.exec(
      await arena.chain.refusalOf(address, data),
    ) ?? [];
  expect(root).toBe(tenant.kmsRoot.toLowerCase());
  const sent = await arena.chain.send(address, data);
  await expect.poll(() => arena.chain.receipt(sent), patience).not.toBeNull();
  expect(await arena.chain.receipt(sent)).toMatchObject({ status: "0x0" });
  expect((await arena.chain.reader.membership()).pending).toEqual([]);
  await arena.goesOn(mandate);
}

/** Must run last: the chain's clock jumps, so all existing proofs become outdated. */
export async function staleQuote(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const witness = await arena.witness(0);
  const { rpcUrl } = arena.cluster;
  const block = await fetchBlock(rpcUrl, "latest");
  const enclave = await openEnclaveAt(arena.agentOf(2));
  const attacker = await arena.bootOf(enclave, block);
  // From the third block on, a boot would name another block.
  await arena.chain.ask("anvil_mine", "0x3");
  await arena.chain.ask("evm_increaseTime", 700);
  await arena.chain.ask("evm_mine");
  await expectRejected(arena.greet(0, attacker));
  const { detail } = await witness.rejected({ reason: "proof", check: "quote.stale" });
  expect(detail).toMatch(/block has been out of date for 7\d{5} ms, at most 600000 ms/);
  await arena.goesOn(mandate);
}

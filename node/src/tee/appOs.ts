/**
 * Checks that an app runs the OS image that its event log names.
 *
 * The guest OS writes that name, so a forged OS can write any. For a member, its key shows that the name is true, because
 * the membership contract pins images at the KMS. An app's own contract usually pins none. So an app's registers are
 * compared with those of verified members on the same image:
 *
 * - MRTD measures the firmware. It also depends on the order in which QEMU adds its pages, which changed in version 9.
 * - RTMR1 measures the kernel. Before dstack 0.6.4, that includes an address that depends on the memory size.
 * - RTMR2 measures the initrd, and the command line with the hash of the root file system.
 * - RTMR0 describes the virtual hardware. It differs with processors, memory and GPUs, and is not compared.
 *
 * Each register is compared by itself: any value that a member had stands for that part of the genuine image.
 *
 * Safety assumes: no host has the members' app key. One that has it can forge a member, and needs no app's sign-in.
 *
 * @see dstack, `dstack-mr`
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import { getErrorMessage } from "../errors.ts";
import type { Appraisal, Verdict } from "../runtime/attestation.ts";
import type { Log } from "../runtime/ports.ts";
import {
  adviseOnOsMismatch,
  describeOsMismatch,
  type OsMismatch,
} from "../runtime/report/osMismatch.ts";
import {
  extendsRecord,
  mergeOsRegisters,
  type OsRegisterName,
  type OsRegisters,
  type OsRegistersCommand,
  osRegisterNames,
  type RecordedImage,
} from "../stateMachine/osRegisters.ts";
import { parseQuote, type Quote, type QuoteError, rejected, unverifiable } from "./quote/quote.ts";

export type OsRecord = {
  /** A sign-in begins with a linearizable read, so the local state is current, even after a restart. */
  read(image: RecordedImage): OsRegisters;
  add(command: OsRegistersCommand): Promise<unknown>;
};

export type AppOsOptions = {
  readonly refusesMismatch: boolean;
  readonly record: OsRecord;
  /** The verdicts on the running boots of members that are not revoked. */
  readonly listMemberVerdicts: () => readonly Verdict[];
  readonly onMismatch: (mismatch: OsMismatch) => void;
  readonly log: Log;
};

/**
 * Call it only for a quote that has passed all other checks, so that strangers cannot raise an alert.
 *
 * @param isPinned whether the contract restricts OS images
 * @throws QuoteError if mismatches are refused
 */
export type CheckAppOs = (quote: Quote, app: Appraisal, isPinned: boolean) => void;

type OsComparison = {
  readonly result: "equal" | OsMismatch["result"];
  /** The registers that differ. */
  readonly registers: readonly OsRegisterName[];
};

export function createAppOsCheck(options: AppOsOptions): CheckAppOs {
  const { refusesMismatch: isRefused, record, log } = options;

  function collectReference(image: RecordedImage): OsRegisters {
    const running = readMemberRegisters(options.listMemberVerdicts(), image.osImageHash);
    const recorded = record.read(image);
    if (extendsRecord(recorded, running)) {
      // If this fails, the next sign-in repeats it.
      record.add({ ...image, registers: running }).catch((error: unknown) => {
        log.info({ reason: getErrorMessage(error) }, "the members' OS could not be recorded yet");
      });
    }
    // Without a pin, a host may have forged a member. So what was recorded then stops counting with the first pin.
    return mergeOsRegisters([running, recorded, record.read({ ...image, isPinned: true })]);
  }

  return (quote, { appId, instanceId, deviceId, osImageHash }, isPinned) => {
    const { result, registers } = compareOs(quote, collectReference({ osImageHash, isPinned }));
    if (result === "equal") return;
    // An unknown image is a mismatch too. Otherwise a forged OS would name an allowed image that no member runs.
    const mismatch = { appId, instanceId, deviceId, osImageHash, result, registers, isRefused };
    options.onMismatch(mismatch);
    if (isRefused) throw toRefusal(mismatch);
  };
}

export function compareOs(quote: Quote, reference: OsRegisters): OsComparison {
  if (reference.MRTD.length === 0) return { result: "unknown", registers: [] };
  const measured = toOsRegisters(quote);
  const registers = osRegisterNames.filter((name) =>
    measured[name].some((value) => !reference[name].includes(value)),
  );
  return { result: registers.length === 0 ? "equal" : "different", registers };
}

export function toOsRegisters({ mrTd, rtmrs }: Quote): OsRegisters {
  return { MRTD: [mrTd], RTMR1: [rtmrs[1]], RTMR2: [rtmrs[2]] };
}

function readMemberRegisters(verdicts: readonly Verdict[], image: string | null): OsRegisters {
  return mergeOsRegisters(
    verdicts
      .filter((verdict) => verdict.kind === "verified" && verdict.appraisal.osImageHash === image)
      .map(({ proof }) => toOsRegisters(parseQuote(hexToBytes(proof.quote)))),
  );
}

function toRefusal(mismatch: OsMismatch): QuoteError {
  const problem = describeOsMismatch(mismatch);
  const remedy = `the cluster has APP_OS_MISMATCH=refuse: ${adviseOnOsMismatch(mismatch)}`;
  if (mismatch.result === "unknown") return unverifiable(`${problem}, and ${remedy}`);
  return rejected("measured OS", {
    actual: `different (${problem})`,
    expected: `that of a member, because ${remedy}`,
  });
}

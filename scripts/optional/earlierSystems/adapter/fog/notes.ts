/**
 * What Fog Compute's clients say about their jobs and devices, and the cluster has no field for. The adapter keeps it in
 * one file beside its key.
 */
import { existsSync } from "node:fs";
import { z } from "zod";
import { writeDurably } from "../../../../../node/src/lib/durableFile.ts";
import { readText } from "../../../../../node/src/lib/textFile.ts";
import { describeError } from "../../../../lib/failure.ts";
import { readJson } from "../../../../lib/readJson.ts";

const jobNote = z.object({
  id: z.string(),
  /** Tells the job from one with the same id in another cluster. */
  createdMs: z.number(),
  name: z.string().nullable(),
  sla: z.string().nullable(),
});
const deviceNote = z.object({
  id: z.string(),
  address: z.string(),
  type: z.string().nullable(),
  /** In percent. */
  battery: z.number().nullable(),
});
const notesFile = z.object({
  format: z.literal(1),
  jobs: z.array(jobNote),
  devices: z.array(deviceNote),
});

export type DeviceNote = z.output<typeof deviceNote>;
export type Notes = ReturnType<typeof openNotes>;

/** Older notes are dropped, because the whole file is written after each change. */
const jobsMax = 10_000;

/** @throws Error if the file exists and cannot be read */
export function openNotes(file: string, log: (message: string) => void) {
  let { jobs, devices } = readNotes(file);
  let saving = Promise.resolve();

  /** Never rejects, because the cluster has already executed the request. */
  function save(): Promise<void> {
    saving = saving
      .then(async () => {
        await writeDurably(file, JSON.stringify({ format: 1, jobs, devices }));
      })
      .catch((error: unknown) => log(`could not write ${file}: ${describeError(error)}`));
    return saving;
  }

  return {
    findJob: (id: string, createdMs: number) =>
      jobs.findLast((job) => job.id === id && job.createdMs === createdMs),
    addJob(note: z.output<typeof jobNote>): Promise<void> {
      jobs = [...jobs, note].slice(-jobsMax);
      return save();
    },
    findDevice: (idOrAddress: string) =>
      devices.find(
        ({ id, address }) => id === idOrAddress || address === idOrAddress.toLowerCase(),
      ),
    setDevice(note: DeviceNote): Promise<void> {
      devices = [...devices.filter(({ address }) => address !== note.address), note];
      return save();
    },
    deleteDevice(address: string): Promise<void> {
      devices = devices.filter((device) => device.address !== address);
      return save();
    },
  };
}

function readNotes(file: string): z.output<typeof notesFile> {
  if (!existsSync(file)) return { format: 1, jobs: [], devices: [] };
  const parsed = readJson(readText(file), notesFile);
  if (parsed.ok) return parsed.value;
  throw new Error(
    `${file}: expected notes of format 1 (${parsed.problem}). Use the release that wrote it, or delete it to forget ` +
      "the names of jobs and devices",
  );
}

/** The value files in a data directory. Combines the appender, the cache and the reader. */
import { hash } from "node:crypto";
import { toBytes } from "../../store/bytes.ts";
import { StoredVersion, type ValueReader, type ValueWriter } from "../../store/storedValues.ts";
import { saltBytes } from "../../store/writes.ts";
import { FileReader, randomFileName } from "./dataFile.ts";
import type { Retention } from "./retention.ts";
import {
  createValueAppender,
  type ValueAppender,
  type ValueAppenderOptions,
} from "./valueAppender.ts";
import { createValueCache } from "./valueCache.ts";
import { encodeValue, type ValueMasking } from "./valueMask.ts";
import {
  type CheckedReader,
  createValueReader,
  type OpenValueFile,
  type ValueReaderOptions,
} from "./valueReader.ts";

export type ValueFiles = {
  readonly appender: ValueAppender;
  readonly reader: CheckedReader;
  readonly store: ValueWriter["store"];
  /** Copies a value to the current file, and updates its location. @param bytes salt ‖ value */
  move(version: StoredVersion, bytes: Uint8Array): void;
  /**
   * Opens the file with this name.
   * @param bytes the file's minimum length
   */
  open(name: string, bytes: number): OpenValueFile;
  /** Reads only what is on the disk under this name, as a restart would. The caller closes its `content`. */
  openSeparately(name: string): OpenValueFile;
  find(name: string): OpenValueFile | undefined;
  forget(name: string): void;
  close(): Promise<void>;
};

export type ValueFilesOptions = Omit<ValueAppenderOptions, "createFile"> &
  Pick<ValueReaderOptions, "repair"> & {
    readonly retention: Pick<Retention, "markInUse" | "clients">;
    readonly masking: Readonly<ValueMasking>;
  };

/** More than twice the largest value. */
const cacheBytes = 16_777_216;

export function createValueFiles(options: ValueFilesOptions): ValueFiles {
  const { directory, retention, repair, masking } = options;
  const files = new Map<string, OpenValueFile>();
  const cache = createValueCache(cacheBytes);
  const appender = createValueAppender({ ...options, createFile });
  const reader = createValueReader({ cache, repair, findUnwritten: appender.findUnwritten });
  const versionReader: ValueReader = { ...reader, hold: retention.clients.open };

  function openSeparately(name: string): OpenValueFile {
    const content = new FileReader(directory, name);
    return {
      name,
      reader: versionReader,
      content,
      bytes: 0,
      bytesAtOpen: 0,
      isDeleted: false,
      hasUnmaskedValues: false,
    };
  }

  function open(name: string, bytes: number): OpenValueFile {
    const file = files.get(name) ?? openSeparately(name);
    // A transfer may have created the file again since it was opened.
    file.content.close();
    if (bytes > 0) file.bytesAtOpen = file.content.readSize();
    file.bytes = Math.max(file.bytes, bytes);
    files.set(name, file);
    return file;
  }

  function createFile(): OpenValueFile {
    const file = open(randomFileName("values"), 0);
    retention.markInUse(file.name);
    return file;
  }

  /** @param bytes salt ‖ value */
  function append(bytes: Uint8Array) {
    const appended = appender.append(bytes.length);
    encodeValue(bytes, appended.bytes, masking.isOn);
    appended.file.hasUnmaskedValues ||= !masking.isOn;
    return appended;
  }

  return {
    appender,
    reader,
    store(version, knownHash) {
      const valueBytes = version.value.length;
      const { position, bytes } = cache.reserve(saltBytes + valueBytes);
      bytes.write(version.salt, 0, "latin1");
      bytes.write(version.value, saltBytes, "latin1");
      const valueHash = knownHash ?? toBytes(hash("sha256", bytes, "binary"));
      const { file, offset } = append(bytes);
      const stored = new StoredVersion(version, { file, offset, valueBytes, valueHash });
      stored.cachePosition = position;
      return stored;
    },
    move(version, bytes) {
      const appended = append(bytes);
      version.file = appended.file;
      version.offset = appended.offset;
    },
    open,
    openSeparately,
    find: (name) => files.get(name),
    forget(name) {
      const file = files.get(name);
      if (file === undefined) return;
      file.isDeleted = true;
      file.content.close();
      files.delete(name);
    },
    async close() {
      await appender.close();
      for (const { content } of files.values()) content.close();
    },
  };
}

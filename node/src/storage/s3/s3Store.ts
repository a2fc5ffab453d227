/** Keeps backups under a prefix of an S3 bucket. This folder is loaded only if backups are scheduled. */
import type { BackupStore, UnfinishedUpload } from "../../runtime/backup/backupStore.ts";
import { createRequestSender, type S3Options, type S3Request } from "./request.ts";
import { abortUpload, uploadObject } from "./upload.ts";
import { listElements, readText } from "./xml.ts";

type Query = Readonly<Record<string, string>>;

/** A page has up to 1,000 entries. The limit ends a listing at a store that never sends a last page. */
const pagesMax = 200;

/** @param options.prefix empty, or ends in a slash */
export function createS3Store(options: S3Options & { readonly prefix: string }): BackupStore {
  const { bucket, prefix } = options;
  const send = createRequestSender(options);

  async function* listPages(
    request: Pick<S3Request, "operation" | "query" | "signal"> & { expectedElement: string },
    readMarkers: (xml: string) => Query,
  ): AsyncGenerator<string, void> {
    let markers: Query = {};
    for (let count = 0; count < pagesMax; count += 1) {
      const query = { ...request.query, ...markers };
      const { xml } = await send({ ...request, method: "GET", key: "", query });
      yield xml;
      if (readText(xml, "IsTruncated") !== "true") return;
      markers = readMarkers(xml);
    }
    throw new Error(`${request.operation} failed: more than ${pagesMax} pages`);
  }

  /** Empty if the key is outside the prefix. */
  function readKey(entry: string): string {
    const key = readText(entry, "Key");
    return key.startsWith(prefix) ? key.slice(prefix.length) : "";
  }

  async function list(folder: string, signal: AbortSignal) {
    const query = { "list-type": "2", prefix: prefix + folder };
    const pages = listPages(
      { operation: "ListObjectsV2", query, expectedElement: "ListBucketResult", signal },
      (xml) => ({ "continuation-token": readText(xml, "NextContinuationToken") }),
    );
    const keys = new Set<string>();
    for await (const xml of pages)
      for (const entry of listElements(xml, "Contents")) keys.add(readKey(entry));
    return [...keys];
  }

  async function listUploads(filter: Query, signal: AbortSignal) {
    const query = { uploads: "", ...filter };
    const expectedElement = "ListMultipartUploadsResult";
    const pages = listPages(
      { operation: "ListMultipartUploads", query, expectedElement, signal },
      (xml) => ({
        "key-marker": readText(xml, "NextKeyMarker"),
        "upload-id-marker": readText(xml, "NextUploadIdMarker"),
      }),
    );
    const uploads: UnfinishedUpload[] = [];
    for await (const xml of pages) {
      for (const entry of listElements(xml, "Upload"))
        uploads.push({ key: readKey(entry), uploadId: readText(entry, "UploadId") });
    }
    return uploads;
  }

  return {
    locate: (key) => `s3://${bucket}/${prefix}${key}`,
    upload: (key, chunks, { expectedBytes, signal }) =>
      uploadObject({
        send,
        key: prefix + key,
        chunks,
        expectedBytes,
        isStored: async () => (await list(key, signal)).includes(key),
        signal,
      }),
    list,
    async delete(key, signal) {
      await send({ operation: "DeleteObject", method: "DELETE", key: prefix + key, signal });
    },
    async listUploads(folder, signal) {
      const uploads = await listUploads({ prefix: prefix + folder }, signal);
      if (uploads.length > 0) return uploads;
      // MinIO takes the prefix for a whole key. Other stores may refuse a listing of the whole bucket.
      const all = await listUploads({}, signal).catch(() => []);
      return all.filter(({ key }) => key.startsWith(folder));
    },
    abortUpload: ({ key, uploadId }, signal) =>
      abortUpload(send, { key: prefix + key, uploadId }, signal),
  };
}

import { expect, test } from "vitest";
import { describeOutsideStores } from "../../../../scripts/local/start/outsideStores.ts";

test("each server that a variable names is listed, without its secrets", () => {
  const environment = {
    DATABASE_URL: "postgres://shop:sesame@db.example:5432/shop?password=sesame",
    IPFS_API_URL: "",
    BACKUP_S3_URL: "s3://backups/local",
  };
  expect(describeOutsideStores(environment)).toEqual([
    "DATABASE_URL is set, so the nodes create tables in postgres://db.example:5432/shop",
    "BACKUP_S3_URL is set, so the nodes write backups to s3://backups/local",
  ]);
});

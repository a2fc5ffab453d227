/** Import @peculiar/x509 through this file: the library fails to load unless reflect-metadata is loaded before it. */
import "reflect-metadata";

// biome-ignore lint/performance/noBarrelFile: it fixes the order in which the two packages load
export * from "@peculiar/x509";

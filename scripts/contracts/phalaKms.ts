/** The contracts of Phala Cloud's KMS, by chain id: Ethereum and Base. */
import type { Address } from "ox/Address";

export const phalaKmsContracts: Readonly<Record<number, Address>> = {
  1: "0xd343a3f5593b93d8056ab5d60c433622d7d65a80",
  8453: "0x2f83172a49584c017f2b256f0fb2dca14126ba9c",
};

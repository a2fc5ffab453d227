/**
 * Functions that exist only in version 1 of the membership contract. Governance proposals may still call them on
 * contracts of that version.
 */
import * as Abi from "ox/Abi";

export const legacyMembershipAbi = Abi.from([
  "function setMinting(bool open, uint96 price)",
  "function withdraw(address to)",
  "function setGateInstances(bool gated)",
  "function assignInstance(uint256 tokenId, bytes20 instanceId)",
  "function addBaseDomain(string domain)",
  "function removeBaseDomain(string domain)",
]);

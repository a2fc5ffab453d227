/**
 * The library's ABI decoders, with addresses in lower case. By default it adds a checksum to them, but addresses are
 * compared as text here, and decoded events become part of the replicated state.
 */
import * as AbiError from "ox/AbiError";
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import * as AbiParameters from "ox/AbiParameters";

/** Keeps the decoder's type, because its overloads derive the result's type from the ABI. */
function withoutChecksums<Decode extends (...args: never[]) => unknown>(decode: Decode): Decode {
  const decodeInLowerCase = (definition: never, encoded: never) =>
    decode(definition, encoded, { checksumAddress: false } as never);
  return decodeInLowerCase as Decode;
}

export const decodeData = withoutChecksums(AbiFunction.decodeData);
export const decodeResult = withoutChecksums(AbiFunction.decodeResult);
export const decodeError = withoutChecksums(AbiError.decode);
export const decodeEvent = withoutChecksums(AbiEvent.decode);
export const decodeParameters = withoutChecksums(AbiParameters.decode);

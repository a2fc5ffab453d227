/**
 * A refused request. The response has status 400 and this error's message, which uses the real guest agent's wording.
 */
export class RefusedRequest extends Error {
  override readonly name = "RefusedRequest";
}

/** What services can do on one member, outside the replicated state. */
import type { At } from "../../framework/atMember.ts";
import type { AnyService } from "../../framework/service.ts";

export type AtMember = At<AnyService["fields"]>;
export type MemberServices = {
  getContext(definition: AnyService): AtMember;
  /**
   * Responds to another member.
   * @throws Error when there is no such service here, or it has no `answer` handler
   */
  handleRequest(service: string, request: Uint8Array): Promise<Uint8Array>;
};

/** TCP connections that one member accepts and tunnels to another member through their attested channel. Types only. */

export type Address = { readonly host: string; readonly port: number };

/**
 * `target` selects one of the backends that are offered under a listener's name. It has at most 128 printable ASCII
 * characters, without spaces.
 */
export type Route = { readonly member: string; readonly target: string };

/** With `relayFolder`, the relay that runs in that folder connects to the address, and not this node. */
export type TargetAddress = Address & { readonly relayFolder?: string };

/** Returns the address at which a target listens at this member; null if this member does not have the target. */
export type FindTarget = (target: string) => Promise<TargetAddress | null> | TargetAddress | null;

export type StreamListener = Address & {
  /** Each name has its own limits and metrics. It must not contain spaces. */
  readonly name: string;
  /** Called for each connection, which goes to the first route that accepts it. */
  routes(): readonly Route[];
  /** A connection without traffic is reset after this time. Unset: never. */
  readonly idleMsMax?: number;
};

export type StreamListeners = {
  /**
   * Opens these listeners and closes all other listeners. Existing connections stay open. An address that was already
   * in use is tried again.
   */
  set(listeners: readonly StreamListener[]): Promise<void>;
};

export type RelayEntranceOptions = {
  /** The relay's working folder. */
  readonly folder: string;
  readonly name: string;
  /** Called for each connection to a port of the relay. */
  routes(port: number): readonly Route[];
};

export type RelayEntrance = {
  /** Has the relay listen on exactly these ports. Rejects if the relay is not running. */
  listenOn(ports: readonly number[]): Promise<void>;
  close(): void;
};

export type MemberStreams = {
  /** The address at which this node listens for clients. */
  readonly host: string;
  /** Lets members open connections to this name at this member. */
  offer(name: string, find: FindTarget): void;
  /** Creates an empty set of listeners, which accept the connections to be forwarded. */
  createEntrances(): StreamListeners;
  /** A relay is a Node.js program that accepts and opens connections for this node, on a network that it is not on. */
  readonly relayProgramPath: string;
  /** Forwards the connections that a relay accepts. The caller runs the relay. */
  openRelayEntrance(options: RelayEntranceOptions): Promise<RelayEntrance>;
};

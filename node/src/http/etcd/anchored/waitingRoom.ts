/** Bounds the anchored calls that a member holds. They wait for the chain, so they do not use the budgets of other calls. */

export type RoomSize = { readonly calls: number; readonly bytes: number };
export type Reservation = {
  /** @returns false if there is no room, or after `release` */
  grow(bytes: number): boolean;
  release(): void;
};
/** @returns null if there is no room */
export type Reserve = (app: string, bytes: number) => Reservation | null;

export function createWaitingRoom(appMax: RoomSize, totalMax: RoomSize): Reserve {
  const apps = new Map<string, RoomSize>();
  let total: RoomSize = { calls: 0, bytes: 0 };

  function change(app: string, by: RoomSize): boolean {
    const own = add(apps.get(app) ?? { calls: 0, bytes: 0 }, by);
    if (!fits(own, appMax) || !fits(add(total, by), totalMax)) return false;
    total = add(total, by);
    if (own.calls === 0) apps.delete(app);
    else apps.set(app, own);
    return true;
  }

  return (app, firstBytes) => {
    if (!change(app, { calls: 1, bytes: firstBytes })) return null;
    let heldBytes = firstBytes;
    let isReleased = false;
    return {
      grow(bytes) {
        if (isReleased || !change(app, { calls: 0, bytes })) return false;
        heldBytes += bytes;
        return true;
      },
      release() {
        if (!isReleased) change(app, { calls: -1, bytes: -heldBytes });
        isReleased = true;
      },
    };
  };
}

function add(a: RoomSize, b: RoomSize): RoomSize {
  return { calls: a.calls + b.calls, bytes: a.bytes + b.bytes };
}

function fits(size: RoomSize, max: RoomSize): boolean {
  return size.calls <= max.calls && size.bytes <= max.bytes;
}

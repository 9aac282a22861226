// Identifies a service's task slots, and converts them to and from map keys.

/** A slot is a number from 1, or 0 together with the task's node. */
export interface SlotName {
  readonly serviceId: string;
  readonly slot: number;
  /** Used only if the slot is 0. */
  readonly nodeId: string;
}

/** Returns a slot's key, which parseSlotKey parses. */
export function slotKey({ serviceId, slot, nodeId }: SlotName): string {
  return slot === 0 ? `${serviceId}/@${nodeId}` : `${serviceId}/${slot}`;
}

export function parseSlotKey(key: string): SlotName {
  const end = key.indexOf("/");
  const serviceId = key.slice(0, end);
  if (key[end + 1] === "@") return { serviceId, slot: 0, nodeId: key.slice(end + 2) };
  return { serviceId, slot: Number(key.slice(end + 1)), nodeId: "" };
}

/** Equivalent to comparing the keys, without building them. */
export function isSameSlot(a: SlotName, { b }: { readonly b: SlotName }): boolean {
  if (a.slot !== b.slot || a.serviceId !== b.serviceId) return false;
  return b.slot !== 0 || a.nodeId === b.nodeId;
}

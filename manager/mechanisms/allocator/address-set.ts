// Allocates the addresses of one subnet in round-robin order. A released address is reused last, so that a slot can get
// its old address back and stale connections do not reach another task.

import { type Span, addressAt, offsetOf } from "../addresses/span.ts";

const WORD = 32;
const FULL = 0xffff_ffff;

export class AddressSet {
  readonly span: Span;
  /** Offsets that a deployment in progress will reserve. They are not allocated automatically. */
  readonly planned: Set<number> = new Set();
  readonly #subnetSpan: Span;
  /** Keyed by offset. */
  readonly #owners = new Map<number, string>();
  /** Offsets reserved for the tasks of a service, with the service ID. */
  readonly #kept = new Map<number, string>();
  /**
   * One bit per offset from `first`.
   * Invariant: a bit is set exactly for owned and reserved offsets and the gateway.
   */
  readonly #bits: Uint32Array;
  #next: number;

  constructor(span: Span, subnetSpan: Span = span) {
    this.#subnetSpan = subnetSpan;
    this.span = span;
    this.#bits = new Uint32Array(Math.ceil((span.last - span.first + 1) / WORD));
    this.#next = span.first;
    if (span.gateway >= 0) this.#mark(span.gateway);
  }

  get used(): number {
    return this.#owners.size;
  }

  /** Returns undefined if the address is not allocatable. */
  offsetOf(address: string): number | undefined {
    return offsetOf(this.span, address);
  }

  /** Like `offsetOf`, but also outside the IP range. */
  staticOffsetOf(address: string): number | undefined {
    return this.offsetOf(address) ?? offsetOf(this.#subnetSpan, address);
  }

  /** In CIDR notation. */
  addressAt(offset: number): string {
    return addressAt(this.span, offset);
  }

  ownerOf(offset: number): string | undefined {
    return this.#owners.get(offset);
  }

  /** Returns the ID of the service that reserved the address. */
  keptFor(offset: number): string | undefined {
    return this.#kept.get(offset);
  }

  /** The first owner keeps an address until it releases it. */
  take(offset: number, owner: string): void {
    if (this.#owners.has(offset)) return;
    this.#owners.set(offset, owner);
    this.#mark(offset);
    // Taking a static address does not move the round-robin position. The next automatic addresses would otherwise be
    // its neighbors, which are the likeliest to be declared static too.
    if (this.#kept.has(offset) || !this.#isInSpan(offset)) return;
    this.#next = offset === this.span.last ? this.span.first : offset + 1;
  }

  release(offset: number, owner: string): void {
    if (this.#owners.get(offset) !== owner) return;
    this.#owners.delete(offset);
    this.#unmark(offset);
  }

  keep(offset: number, serviceId: string): void {
    if (this.#kept.has(offset)) return;
    this.#kept.set(offset, serviceId);
    this.#mark(offset);
  }

  giveBack(offset: number, serviceId: string): void {
    if (this.#kept.get(offset) !== serviceId) return;
    this.#kept.delete(offset);
    this.#unmark(offset);
  }

  /** Returns the next free, unreserved offset after the last one taken, or undefined if there is none. */
  next(): number | undefined {
    return this.#search(this.#next, this.span.last) ?? this.#search(this.span.first, this.#next - 1);
  }

  #search(from: number, to: number): number | undefined {
    const { first } = this.span;
    for (let offset = from; offset <= to; offset += 1) {
      const at = offset - first;
      const word = this.#bits[at >>> 5] ?? FULL;
      if (word === FULL) offset += WORD - 1 - (at % WORD);
      else if ((word & (1 << (at % WORD))) === 0 && !this.planned.has(offset)) return offset;
    }
    return undefined;
  }

  #isInSpan(offset: number): boolean {
    return offset >= this.span.first && offset <= this.span.last;
  }

  #mark(offset: number): void {
    if (!this.#isInSpan(offset)) return;
    const at = offset - this.span.first;
    this.#bits[at >>> 5] = ((this.#bits[at >>> 5] ?? 0) | (1 << (at % WORD))) >>> 0;
  }

  #unmark(offset: number): void {
    if (this.#owners.has(offset) || this.#kept.has(offset) || !this.#isInSpan(offset)) return;
    const at = offset - this.span.first;
    this.#bits[at >>> 5] = ((this.#bits[at >>> 5] ?? 0) & ~(1 << (at % WORD))) >>> 0;
  }
}

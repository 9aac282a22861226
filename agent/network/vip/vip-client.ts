// One container's rules for the addresses that it has to do with: it is given those that it asks for, and follows their changes from then on.
// Of the thousands of others on its networks its namespace knows nothing.

import { ipText } from "../../../proto/base/ip.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/port.ts";
import type { Meaning } from "../direct/directory.ts";
import { deadConnections, staleFlows } from "./vip-flows.ts";
import {
  type LeadChange,
  type Leads,
  VIP_TABLE,
  type VipFrame,
  leadMessages,
  vipKeys,
  vipMessages,
  vipTexts,
} from "./vip-rules.ts";
import type { VipSpace } from "./vip-space.ts";

/** Tasks that a container has met: of more it is not told when they are gone. */
const TASKS_MAX = 20_000;
const NEVER = new AbortController().signal;

export interface VipClientOptions {
  readonly space: VipSpace;
  /** Where this container's first connection to a service goes. */
  readonly turn: number;
  /** What an address of its networks stands for now. */
  readonly meaningOf: (address: string) => Meaning | undefined;
  /** Called when it begins to have to do with an address, and when it ends. */
  readonly onKnown: (address: string, knows: boolean) => void;
}

export class VipClient {
  readonly #options: VipClientOptions;
  /** What the namespace was told. */
  readonly #known = new Map<string, Meaning>();
  /** Whose meaning may be another by now. */
  readonly #stale = new Set<string>();
  /** Tasks that packets are to go to without being asked about. */
  readonly #met = new Set<string>();
  /** One change at a time. */
  readonly #turn = new Slots(1);
  /** What counts as told is on its way to the kernel. */
  #isTelling = false;
  /** The container has sent to an unassigned address. Such a flow stays untranslated when a service gets the address. */
  #hasSentToUnassigned = false;
  #frame: VipFrame = { subnets: [], queue: undefined };

  constructor(options: VipClientOptions) {
    this.#options = options;
  }

  get addresses(): Iterable<string> {
    return this.#known.keys();
  }

  isTask(address: string): boolean {
    return this.#options.meaningOf(address)?.kind === "task";
  }

  /** Makes all rules anew, whatever there was, for what is known and these. The answer: whether the kernel has such rules. */
  begin(frame: VipFrame, addresses: Iterable<string>): Promise<boolean> {
    return this.#turn.run(async () => {
      this.#frame = frame;
      for (const address of addresses) this.#note(address, this.#options.meaningOf(address));
      for (const address of this.#known.keys()) this.#note(address, this.#options.meaningOf(address));
      return this.#write();
    }, NEVER);
  }

  /** Settles when packets to these addresses go where they are to go. */
  learn(addresses: Iterable<string>): Promise<void> {
    for (const address of addresses) {
      const meaning = this.#options.meaningOf(address);
      if (meaning === undefined) this.#hasSentToUnassigned = true;
      if (meaning?.kind === "task") this.#met.add(address);
      else if (meaning !== this.#known.get(address)) this.#stale.add(address);
    }
    return this.#follow();
  }

  /** A task called, which the kernel has noted already. */
  heard(address: string): void {
    const meaning = this.#options.meaningOf(address);
    if (meaning?.kind === "task" && !this.#known.has(address)) this.#note(address, meaning);
  }

  /** Settles when the namespace knows what these addresses mean now. */
  change(addresses: Iterable<string>): Promise<void> {
    for (const address of addresses) this.#stale.add(address);
    return this.#follow();
  }

  /** Whether there was something to mend. */
  mend(): Promise<boolean> {
    return this.#turn.run(async () => ((await this.#isRight()) ? false : this.#write()), NEVER);
  }

  async #follow(): Promise<void> {
    if (this.#stale.size + this.#met.size === 0 && !this.#isTelling) return;
    await this.#turn.run(() => this.#tell(), NEVER);
  }

  async #tell(): Promise<void> {
    const changes = this.#changes();
    if (changes.length === 0) return;
    this.#isTelling = true;
    try {
      const messages = leadMessages(changes, this.#options.turn);
      // Where the kernel does not have what is to be changed, all of it is made anew.
      if (messages.length > 0 && !(await this.#options.space.send(messages))) await this.#write();
      if (changes.some((change) => losesTasks(change) || this.#mayFollowFlows(change))) await this.#forget(changes);
      const gone = changes.filter(({ after, before }) => after?.kind === "gone" && before?.kind !== "gone");
      if (gone.length > 0) await this.#breakOff(new Set(gone.map(({ address }) => address)));
    } finally {
      this.#isTelling = false;
    }
  }

  /** What the namespace is to be told; it counts as told from here on. */
  #changes(): readonly LeadChange[] {
    const changes: LeadChange[] = [];
    const change = (address: string): void => {
      const [before, after] = [this.#known.get(address), this.#options.meaningOf(address)];
      if (before === after && !this.#met.has(address)) return;
      changes.push({ address, before, after });
      this.#note(address, after);
      // Connections to a task that serves no more go on, and end when it is gone.
      const still = after?.kind === "service" ? new Set(after.backends) : undefined;
      for (const task of before?.kind === "service" ? before.backends : [])
        if (still?.has(task) !== true && !this.#known.has(task)) change(task);
    };
    for (const address of new Set([...this.#stale, ...this.#met])) change(address);
    this.#stale.clear();
    this.#met.clear();
    return changes;
  }

  #note(address: string, meaning: Meaning | undefined): void {
    if (meaning === undefined) {
      if (this.#known.delete(address)) this.#options.onKnown(address, false);
      return;
    }
    if (!this.#known.has(address)) {
      if (meaning.kind === "task" && this.#known.size >= TASKS_MAX) return;
      this.#options.onKnown(address, true);
    }
    this.#known.set(address, meaning);
  }

  /** After any deletion the kernel holds the Worker for some 10 ms, and every other container with it: a new one is spared that. */
  async #write(): Promise<boolean> {
    const { space, turn } = this.#options;
    const isBare = await space.isBare();
    const isTaken = await space.send(vipMessages(this.#frame, { leads: this.#leads(), turn, isBare }));
    // Tasks may have changed while the rules were missing or no daemon ran.
    if (isTaken && this.#known.size > 0) await this.#forget([]);
    return isTaken;
  }

  /** Whether the rules, and the sets that they look addresses up in, are as they should be, or the container has ended. */
  async #isRight(): Promise<boolean> {
    const { space } = this.#options;
    const leads = this.#leads();
    if (!isSame(await space.rules(VIP_TABLE), new Set(vipTexts(this.#frame, leads)))) return space.hasEnded;
    for (const [set, keys] of vipKeys(leads)) {
      const known = new Set((await space.keys(set)).map((key) => key.toString("hex")));
      if (!isSame(known, keys)) return space.hasEnded;
    }
    return true;
  }

  #leads(): Leads {
    return new Map([...this.#known].flatMap(([address, each]) => (each.kind === "task" ? [] : [[address, each]])));
  }

  /** Whether a new service address may have flows already. Usually it has none: the first packet waits for the rules. */
  #mayFollowFlows({ before, after }: LeadChange): boolean {
    if (after?.kind !== "service" || before?.kind === "service") return false;
    return before !== undefined || this.#hasSentToUnassigned || this.#frame.queue === undefined;
  }

  /** Deletes the UDP flows that reach no serving task. */
  async #forget(changes: readonly LeadChange[]): Promise<void> {
    const removed = new Set(changes.flatMap(({ address, before }) => (before?.kind === "service" ? address : [])));
    const { space } = this.#options;
    const known = await space.connections(PROTOCOL_NUMBER.udp);
    for (const connection of staleFlows(known, this.#known, removed)) await space.forget(connection);
  }

  /** What is sent to these is reset from now on; who has sent all and listens is told by the kernel, where it can. */
  async #breakOff(gone: ReadonlySet<string>): Promise<void> {
    const { space } = this.#options;
    const known = await space.connections(PROTOCOL_NUMBER.tcp);
    for (const connection of deadConnections(known, gone)) await space.breakOff(connection);
  }
}

/** The addresses that a container has to do with, as an earlier daemon left them: those it asked for, and the ends of its connections. */
export async function metBefore(space: VipSpace): Promise<readonly string[]> {
  const rules = await space.rules(VIP_TABLE);
  if (rules.size === 0) return [];
  // Rules without any that ask are of a version that told every container of everything.
  const asks = [...rules].some((text) => text.startsWith("ask: "));
  const sets = asks ? vipKeys(new Map()).map(([set]) => set) : [];
  const keys = (await Promise.all(sets.map((set) => space.keys(set)))).flat().map(ipText);
  const protocols = [PROTOCOL_NUMBER.tcp, PROTOCOL_NUMBER.udp];
  const connections = (await Promise.all(protocols.map((protocol) => space.connections(protocol)))).flat();
  const ends = connections.flatMap(({ original, reply }) => [original.source, original.destination, reply.source]);
  return [...new Set([...keys, ...ends])];
}

/** Whether a change can leave UDP clients behind that were led to what serves no more. */
function losesTasks({ before, after }: LeadChange): boolean {
  if (before?.kind !== "service") return false;
  const now = new Set(after?.kind === "service" ? after.backends : []);
  return before.backends.some((each) => !now.has(each));
}

function isSame(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((each) => b.has(each));
}

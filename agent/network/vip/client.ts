// Maintains one container's rules for the addresses that it uses. Rules are added on demand and then kept up to date,
// so its namespace holds nothing for the thousands of other addresses on its networks.

import type { Clock } from "../../../proto/base/clock.ts";
import { ipText } from "../../../proto/base/ip.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import type { AddressTarget, CallerGroup } from "../direct/address-directory.ts";
import { dropTable, ruleText } from "../rule-helpers.ts";
import { synTimeoutMessages } from "../syn-timeout.ts";
import { CALLER_MAPS, type Callers, callerChangeMessages, wantedCallers } from "./callers.ts";
import { EarlyCallers } from "./early-callers.ts";
import { deadConnections, staleFlows } from "./flows.ts";
import {
  type VipChange,
  type VipTargets,
  VIP_TABLE,
  type VipFrame,
  vipChangeMessages,
  vipKeys,
  vipMessages,
  vipSynTimeoutRules,
  vipTexts,
} from "./rules.ts";
import type { VipNamespace } from "./namespace.ts";

/** The limit on tracked task addresses per container. The removal of further tasks is not propagated to it. */
const TASKS_MAX = 20_000;
const NEVER = new AbortController().signal;

export interface VipClientOptions {
  readonly space: VipNamespace;
  readonly clock: Clock;
  /** The round-robin offset of this container's first connection to a service. */
  readonly turn: number;
  /** Returns the current target of an address on its networks. */
  readonly meaningOf: (address: string) => AddressTarget | undefined;
  /** Returns the other services on its networks whose connections can appear to come from their virtual IPs. */
  readonly callerGroups: () => readonly CallerGroup[];
  /** Called when the container starts or stops tracking an address. */
  readonly onKnown: (address: string, knows: boolean) => void;
}

export class VipClient {
  readonly #options: VipClientOptions;
  /** The targets that were written to the namespace. */
  readonly #known = new Map<string, AddressTarget>();
  /** Addresses whose target may have changed. */
  readonly #stale = new Set<string>();
  /** Task addresses whose packets should no longer be queued. */
  readonly #met = new Set<string>();
  /** The callers that were written to the namespace. */
  #callers: Callers = new Map();
  readonly #early: EarlyCallers;
  /** Serializes changes. */
  readonly #turn = new Semaphore(1);
  /** Set while changes already recorded in `#known` are being written to the kernel. */
  #isWriting = false;
  /** The container has sent to an unassigned address. Such a flow stays untranslated when a service gets the address. */
  #hasSentToUnassigned = false;
  /** Whether the kernel accepted the timeout for unanswered connections. */
  #hasSynTimeout = false;
  #frame: VipFrame = { subnets: [], queue: undefined };

  constructor(options: VipClientOptions) {
    this.#options = options;
    this.#early = new EarlyCallers(options);
  }

  get addresses(): Iterable<string> {
    return this.#known.keys();
  }

  isTask(address: string): boolean {
    return this.#options.meaningOf(address)?.kind === "task";
  }

  /** Recreates all rules for the known addresses plus these. Returns false if the kernel does not support the rules. */
  begin(frame: VipFrame, addresses: Iterable<string>): Promise<boolean> {
    return this.#turn.run(async () => {
      this.#frame = frame;
      for (const address of addresses) this.#note(address, this.#options.meaningOf(address));
      for (const address of this.#known.keys()) this.#note(address, this.#options.meaningOf(address));
      return this.#write();
    }, NEVER);
  }

  /** Resolves once packets to these addresses are routed correctly. */
  learn(addresses: Iterable<string>): Promise<void> {
    for (const address of addresses) {
      const meaning = this.#options.meaningOf(address);
      if (meaning === undefined) this.#hasSentToUnassigned = true;
      if (meaning?.kind === "task") this.#met.add(address);
      else if (meaning !== this.#known.get(address)) this.#stale.add(address);
    }
    return this.#follow();
  }

  /** Records an incoming connection from a task. The kernel has already added it to its set. */
  heard(address: string): void {
    const meaning = this.#options.meaningOf(address);
    if (meaning?.kind === "task" && !this.#known.has(address)) this.#note(address, meaning);
  }

  /** Like `learn`, for a DNS answer. Returns the replicas that are connected from their own addresses. */
  async resolve(addresses: readonly string[]): Promise<readonly string[]> {
    const first = addresses.filter((address) => !this.#known.has(address));
    const learnt = this.learn(addresses);
    // Listing connections is slow, and every task that has ever connected is known.
    for (const group of first.length === 0 ? [] : this.#options.callerGroups())
      if (!group.isSingle && first.includes(group.virtual) && group.tasks.some((task) => this.#known.has(task)))
        this.#early.note(group, learnt);
    const [callers] = await Promise.all([this.#early.behind(addresses), learnt]);
    return callers;
  }

  /** Resolves once the namespace has the current targets of these addresses. */
  change(addresses: Iterable<string>): Promise<void> {
    for (const address of addresses) this.#stale.add(address);
    return this.#follow();
  }

  /** Resolves once the namespace translates the sources of the current callers. */
  followCallers(): Promise<void> {
    return this.#turn.run(() => this.#writeChanges(), NEVER);
  }

  /** Returns whether anything was repaired. */
  repair(): Promise<boolean> {
    return this.#turn.run(async () => ((await this.#isRight()) ? false : this.#write()), NEVER);
  }

  async removeRules(): Promise<void> {
    await this.#options.space.send(dropTable(VIP_TABLE));
  }

  async #follow(): Promise<void> {
    if (this.#stale.size + this.#met.size === 0 && !this.#isWriting) return;
    await this.#turn.run(() => this.#writeChanges(), NEVER);
  }

  async #writeChanges(): Promise<void> {
    const changes = this.#changes();
    const callers = { before: this.#callers, after: this.#wantedCallers() };
    this.#callers = callers.after;
    this.#isWriting = true;
    try {
      const messages = [...vipChangeMessages(changes, this.#options.turn), ...callerChangeMessages(VIP_TABLE, callers)];
      // If something to be changed is missing from the kernel, recreate everything.
      if (messages.length > 0 && !(await this.#options.space.send(messages))) await this.#write();
      const gone = changes.filter(({ after, before }) => after?.kind === "gone" && before?.kind !== "gone");
      const losesCaller = gone.some(({ address }) => callers.before.has(address));
      if (losesCaller || changes.some((change) => losesTasks(change) || this.#mayFollowFlows(change)))
        await this.#forget(changes);
      if (gone.length > 0) await this.#abortConnections(new Set(gone.map(({ address }) => address)));
    } finally {
      this.#isWriting = false;
    }
  }

  /** Returns the pending changes and records them as written. */
  #changes(): readonly VipChange[] {
    const changes: VipChange[] = [];
    const change = (address: string): void => {
      const [before, after] = [this.#known.get(address), this.#options.meaningOf(address)];
      if (before === after && !this.#met.has(address)) return;
      changes.push({ address, before, after });
      this.#note(address, after);
      // Connections to a task that stops serving stay open, so track it to reset them when it is removed.
      const still = after?.kind === "service" ? new Set(after.backends) : undefined;
      for (const task of before?.kind === "service" ? before.backends : [])
        if (still?.has(task) !== true && !this.#known.has(task)) change(task);
    };
    for (const address of new Set([...this.#stale, ...this.#met])) change(address);
    this.#stale.clear();
    this.#met.clear();
    return changes;
  }

  #note(address: string, meaning: AddressTarget | undefined): void {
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

  /**
   * Skips the deletion in a new namespace. Any deletion blocks the Worker, and so every other container, for about 10
   * ms.
   */
  async #write(): Promise<boolean> {
    const { space, turn } = this.#options;
    const isBare = await space.isBare();
    this.#callers = this.#wantedCallers();
    const isTaken = await space.send([
      ...vipMessages(this.#frame, { leads: this.#targets(), turn, isBare }),
      ...callerChangeMessages(VIP_TABLE, { before: new Map(), after: this.#callers }),
    ]);
    this.#hasSynTimeout = isTaken && (await space.send(synTimeoutMessages(VIP_TABLE, vipSynTimeoutRules(this.#frame))));
    // Tasks may have changed while the rules were missing or no daemon ran.
    if (isTaken && this.#known.size > 0) await this.#forget([]);
    return isTaken;
  }

  /** Whether the rules and their sets are correct. Also true if the container has exited. */
  async #isRight(): Promise<boolean> {
    const { space } = this.#options;
    const leads = this.#targets();
    const timeouts = this.#hasSynTimeout ? vipSynTimeoutRules(this.#frame).map(ruleText) : [];
    if (!isSame(await space.rules(VIP_TABLE), new Set([...vipTexts(this.#frame, leads), ...timeouts])))
      return space.hasEnded;
    for (const [set, keys] of vipKeys(leads)) {
      const known = new Set((await space.keys(set)).map((key) => key.toString("hex")));
      if (!isSame(known, keys)) return space.hasEnded;
    }
    const maps = await Promise.all(Object.values(CALLER_MAPS).map((set) => space.addressMap({ ...VIP_TABLE, set })));
    const found = new Map(maps.flatMap((map) => [...map]));
    return callerChangeMessages(VIP_TABLE, { before: found, after: this.#callers }).length === 0 || space.hasEnded;
  }

  #wantedCallers(): Callers {
    const { callerGroups, meaningOf } = this.#options;
    return wantedCallers({ groups: callerGroups(), known: this.#known, meaningOf }, this.#callers);
  }

  #targets(): VipTargets {
    return new Map([...this.#known].flatMap(([address, each]) => (each.kind === "task" ? [] : [[address, each]])));
  }

  /** Whether a new service address may have flows already. Usually it has none: the first packet waits for the rules. */
  #mayFollowFlows({ before, after }: VipChange): boolean {
    if (after?.kind !== "service" || before?.kind === "service") return false;
    return before !== undefined || this.#hasSentToUnassigned || this.#frame.queue === undefined;
  }

  /** Deletes the UDP flows that reach no serving task. */
  async #forget(changes: readonly VipChange[]): Promise<void> {
    const removed = new Set(changes.flatMap(({ address, before }) => (before?.kind === "service" ? address : [])));
    const { space } = this.#options;
    const known = await space.connections(PROTOCOL_NUMBER.udp);
    for (const connection of staleFlows(known, this.#known, removed)) await space.forget(connection);
  }

  /**
   * Closes the TCP sockets connected to these addresses, if the kernel supports it. A socket that only reads would
   * never get a reset.
   */
  async #abortConnections(gone: ReadonlySet<string>): Promise<void> {
    const { space } = this.#options;
    const known = await space.connections(PROTOCOL_NUMBER.tcp);
    for (const connection of deadConnections(known, gone)) await space.abortSocket(connection);
  }
}

/**
 * Recovers the addresses that a container used under the previous daemon, from its sets and its tracked connections.
 */
export async function recoverUsedAddresses(space: VipNamespace): Promise<readonly string[]> {
  const rules = await space.rules(VIP_TABLE);
  if (rules.size === 0) return [];
  // Without queue rules, the table is from a version that gave every container all addresses.
  const asks = [...rules].some((text) => text.startsWith("ask: "));
  const sets = asks ? vipKeys(new Map()).map(([set]) => set) : [];
  const keys = (await Promise.all(sets.map((set) => space.keys(set)))).flat().map(ipText);
  const protocols = [PROTOCOL_NUMBER.tcp, PROTOCOL_NUMBER.udp];
  const connections = (await Promise.all(protocols.map((protocol) => space.connections(protocol)))).flat();
  const ends = connections.flatMap(({ original, reply }) => [original.source, original.destination, reply.source]);
  return [...new Set([...keys, ...ends])];
}

/** Whether a change can leave UDP flows pointing at a task that no longer serves. */
function losesTasks({ before, after }: VipChange): boolean {
  if (before?.kind !== "service") return false;
  const now = new Set(after?.kind === "service" ? after.backends : []);
  return before.backends.some((each) => !now.has(each));
}

function isSame(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((each) => b.has(each));
}

// The DNS names of one network, and the precedence rules for a name with several meanings. Pure.

export interface NameRecord {
  /** Addresses of both families, without prefix lengths. Empty if the name exists but nothing serves it. */
  readonly addresses: readonly string[];
  /** True for a virtual IP, which is stable while tasks come and go. */
  readonly lasting: boolean;
  /** Which tasks the name resolves to on this network. Defaults to "most". */
  readonly served?: Served;
}

/** In order of precedence: the querying task, most or few of the serving tasks, starting tasks, none. */
const SERVED = ["asker", "most", "few", "starting", "none"] as const;
export type Served = (typeof SERVED)[number];

/** In order of precedence. Standalone containers come last, because any node can choose their names. */
const KINDS = ["service", "task", "host", "container"] as const;
export type NameKind = (typeof KINDS)[number];
/** The names that belong to a service, which no container can take on any network. */
export const SERVICE_KINDS: readonly NameKind[] = ["service", "task"];

/** The deployers who chose a name, by user ID. Empty if it resolves for everyone. */
export type Choosers = readonly string[];

interface Chosen {
  readonly choosers?: Choosers;
}

/** The container that sent a query. */
export interface Asker {
  readonly addresses: readonly string[];
  /** The deployers of its service, who control it in any case. */
  readonly deployers?: readonly string[] | undefined;
}

interface Host extends Chosen {
  readonly address: string;
  /** What other containers get instead of `address`. */
  readonly serviceAddress?: string | undefined;
  readonly served: Served;
}

interface StoredRecord extends NameRecord, Chosen {
  /** The tasks at `addresses` get their own address instead, together with those of `peers`. */
  readonly selves?: { readonly addresses: readonly string[]; readonly peers: readonly string[] };
}

interface Entry {
  readonly records: StoredRecord[];
  /** Tasks with this hostname. They are used only while no record has an address. */
  readonly hosts: Host[];
}

export class NetworkNames {
  /** Names by address. */
  readonly reverse: Map<string, string> = new Map();
  /** Keyed by kind and lower-case name. */
  readonly #entries = new Map<string, Entry>();

  /** Creates the name even if the record has no addresses. */
  add(kind: NameKind, name: string, record: StoredRecord): void {
    this.#entry(kind, name).records.push(record);
  }

  addHost(kind: NameKind, name: string, host: Host): void {
    this.#entry(kind, name).hosts.push(host);
  }

  addReverse(address: string, name: string): void {
    this.reverse.set(address, name);
  }

  /** `name` must be lower case. Leaves out what a deployer chose who does not control the asker. */
  get(kind: NameKind, name: string, { addresses: own, deployers = [] }: Asker): NameRecord | undefined {
    const isTrusted = ({ choosers = [] }: Chosen): boolean => choosers.every((id) => deployers.includes(id));
    const all = this.#entries.get(`${kind} ${name}`);
    const entry = { records: all?.records.filter(isTrusted) ?? [], hosts: all?.hosts.filter(isTrusted) ?? [] };
    if (entry.records.length + entry.hosts.length === 0) return undefined;
    const record = merged(entry.records.map((each) => seenFrom(own, each)));
    if (record.addresses.length > 0 || entry.hosts.length === 0) return record;
    const hosts = entry.hosts.map((host): Host =>
      own.includes(host.address) ? { address: host.address, served: "asker" } : host,
    );
    const served = bestOf(hosts)?.served ?? "none";
    const best = hosts.filter((host) => host.served === served);
    const addresses = [...new Set(best.map(({ address, serviceAddress }) => serviceAddress ?? address))];
    return { addresses, lasting: best.every(({ serviceAddress }) => serviceAddress !== undefined), served };
  }

  /** One item for each meaning of the name. */
  choosersOf(name: string): readonly Choosers[] {
    const entries = KINDS.flatMap((kind) => this.#entries.get(`${kind} ${name}`) ?? []);
    return entries.flatMap(({ hosts, records }) => [...records, ...hosts]).map(({ choosers = [] }) => choosers);
  }

  #entry(kind: NameKind, name: string): Entry {
    const key = `${kind} ${name.toLowerCase()}`;
    const entry = this.#entries.get(key) ?? { records: [], hosts: [] };
    this.#entries.set(key, entry);
    return entry;
  }
}

function seenFrom(own: readonly string[], record: StoredRecord): NameRecord {
  const self = own.filter((address) => record.selves?.addresses.includes(address) === true);
  if (self.length === 0) return record;
  return { addresses: [...new Set([...self, ...(record.selves?.peers ?? [])])], lasting: false, served: "asker" };
}

/**
 * Merges the records of a shared alias, skipping services without a serving task if another has one. The result is not
 * cacheable, because the set of services can change.
 */
function merged(records: readonly NameRecord[]): NameRecord {
  const started = records.filter(({ served }) => served !== "none");
  const serving = started.filter(({ served }) => served !== "starting");
  const isServed = serving.some(({ served }) => served !== "asker");
  const chosen = isServed ? serving : started.length > 0 ? started : records;
  return {
    addresses: chosen.flatMap(({ addresses }) => addresses),
    lasting: records.length === 1 && chosen.every(({ lasting }) => lasting),
    served: bestOf(chosen)?.served ?? "most",
  };
}

/** Returns the first record with the highest `served` precedence. */
function bestOf<T extends Pick<NameRecord, "served">>(records: readonly T[]): T | undefined {
  return SERVED.flatMap((wanted) => records.find(({ served = "most" }) => served === wanted) ?? [])[0];
}

interface NamesOnNetwork {
  readonly name: string;
  readonly names: NetworkNames | undefined;
}

/**
 * Resolves a name by its kind first, then by where tasks are serving, then by network order. "NAME.NETWORK" selects one
 * network. The asker's own hostname resolves only to itself. Returns undefined if the name does not exist.
 *
 * Someone else's deployer could intercept the asker's traffic with a name. Such a name is therefore the last resort,
 * which `kinds` turns off. It counts only if it cannot be a public name, and if no other deployer has it too.
 */
export function findName(
  name: string,
  networks: readonly NamesOnNetwork[],
  asker: Asker = { addresses: [] },
  kinds?: readonly NameKind[],
): NameRecord | undefined {
  const wanted = name.toLowerCase().replace(/\.$/, "");
  const scopes = networks.map(({ name: networkName, names }) => {
    const suffix = `.${networkName.toLowerCase()}`;
    return { names, spellings: wanted.endsWith(suffix) ? [wanted, wanted.slice(0, -suffix.length)] : [wanted] };
  });
  const trusted = findIn(scopes, asker, kinds ?? KINDS);
  if (trusted !== undefined || kinds !== undefined) return trusted;
  const local = /^(?:tasks\.)?[^.]+$/.test(wanted)
    ? scopes
    : scopes.map(({ names, spellings }) => ({ names, spellings: spellings.slice(1) }));
  const choosers = local.flatMap(({ names, spellings }) => spellings.flatMap((each) => names?.choosersOf(each) ?? []));
  if (new Set(choosers.map(String)).size !== 1) return undefined;
  return findIn(local, { ...asker, deployers: choosers[0] }, KINDS);
}

function findIn(
  scopes: readonly { readonly names: NetworkNames | undefined; readonly spellings: readonly string[] }[],
  asker: Asker,
  kinds: readonly NameKind[],
): NameRecord | undefined {
  for (const kind of kinds) {
    const records = scopes.flatMap(({ names, spellings }) =>
      spellings.flatMap((each) => names?.get(kind, each, asker) ?? []).slice(0, 1),
    );
    if (records.length > 0) return bestOf(records);
  }
  return undefined;
}

// The names of one network, and which meaning wins when a name has several. It knows nothing of the table. Pure.

export interface NameRecord {
  /** Bare, of both families. Empty: the name exists and nothing serves it. */
  readonly addresses: readonly string[];
  /** A virtual address, which stays while tasks come and go. */
  readonly lasting: boolean;
  /** Which tasks the name leads to on this network. Absent: as "most". */
  readonly served?: Served;
}

/** In order of precedence: the task that asks, most or few of the serving tasks, tasks that are starting, none of these. */
const SERVED = ["asker", "most", "few", "starting", "none"] as const;
export type Served = (typeof SERVED)[number];

/** In order of precedence. Standalone containers come last, because any node can choose their names. */
const KINDS = ["service", "task", "host", "container"] as const;
type NameKind = (typeof KINDS)[number];

interface Host {
  readonly address: string;
  readonly served: Served;
}

interface Entry {
  readonly records: NameRecord[];
  /** Tasks with this host name. They count only while no record has an address. */
  readonly hosts: Host[];
}

export class NetworkNames {
  /** Name by bare address. */
  readonly reverse: Map<string, string> = new Map();
  /** By kind and name in lower case. */
  readonly #entries = new Map<string, Entry>();

  /** The name exists, whatever is added to it. */
  add(kind: NameKind, name: string, record: NameRecord): void {
    this.#entry(kind, name).records.push(record);
  }

  addHost(kind: NameKind, name: string, host: Host): void {
    this.#entry(kind, name).hosts.push(host);
  }

  addReverse(address: string, name: string): void {
    this.reverse.set(address, name);
  }

  /** `name` is in lower case. `own`: the addresses of the container that asks. */
  get(kind: NameKind, name: string, own: readonly string[]): NameRecord | undefined {
    const entry = this.#entries.get(`${kind} ${name}`);
    if (entry === undefined) return undefined;
    const record = merged(entry.records);
    if (record.addresses.length > 0 || entry.hosts.length === 0) return record;
    const hosts = entry.hosts.map((host): Host => (own.includes(host.address) ? { ...host, served: "asker" } : host));
    const served = bestOf(hosts)?.served ?? "none";
    const addresses = hosts.filter((host) => host.served === served).map(({ address }) => address);
    return { addresses, lasting: false, served };
  }

  #entry(kind: NameKind, name: string): Entry {
    const key = `${kind} ${name.toLowerCase()}`;
    const entry = this.#entries.get(key) ?? { records: [], hosts: [] };
    this.#entries.set(key, entry);
    return entry;
  }
}

/** A service without a serving task gets no share of an alias that another one serves. Who shares it may change, so it is not cached. */
function merged(records: readonly NameRecord[]): NameRecord {
  const serving = records.filter(({ served }) => served !== "none");
  const chosen = serving.length > 0 ? serving : records;
  return {
    addresses: chosen.flatMap(({ addresses }) => addresses),
    lasting: records.length === 1 && chosen.every(({ lasting }) => lasting),
    served: bestOf(chosen)?.served ?? "most",
  };
}

/** The first of those that are served best. */
function bestOf<T extends Pick<NameRecord, "served">>(records: readonly T[]): T | undefined {
  return SERVED.flatMap((wanted) => records.find(({ served = "most" }) => served === wanted) ?? [])[0];
}

/**
 * The kind of name decides first, then where tasks serve, then the order of the networks; "NAME.NETWORK" names one of a certain network. `own`: the bare addresses
 * of the container that asks, which is the only one that its own host name means. Undefined: there is no such name.
 */
export function findName(
  name: string,
  networks: readonly { readonly name: string; readonly names: NetworkNames | undefined }[],
  own: readonly string[] = [],
): NameRecord | undefined {
  const wanted = name.toLowerCase().replace(/\.$/, "");
  for (const kind of KINDS) {
    const records = networks.flatMap(({ name: networkName, names }) => {
      const suffix = `.${networkName.toLowerCase()}`;
      const found =
        names?.get(kind, wanted, own) ??
        (wanted.endsWith(suffix) ? names?.get(kind, wanted.slice(0, -suffix.length), own) : undefined);
      return found ?? [];
    });
    if (records.length > 0) return bestOf(records);
  }
  return undefined;
}

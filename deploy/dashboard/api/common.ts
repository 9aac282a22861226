// The building blocks of the types that the server and the page share.

/** A value that the server keeps up to date. Parameters are strings, like those of a URL. */
export interface View<Params, Value> {
  readonly params: Params;
  readonly value: Value;
}

/** A sequence of items, optionally with input from the page. */
export interface Stream<Params, Item, Input = never> {
  readonly params: Params;
  readonly item: Item;
  readonly input: Input;
}

export type NoParams = Readonly<Record<string, never>>;

/** Each tone has its own icon as well as a color. */
export type Tone = "ok" | "busy" | "warning" | "error" | "neutral";

export interface Status {
  readonly tone: Tone;
  readonly label: string;
}

export interface TaskRow {
  readonly id: string;
  /** "web.1", or "web.HOSTNAME" in global modes. */
  readonly name: string;
  readonly service: string;
  /** Both are empty until the task is scheduled. */
  readonly nodeId: string;
  readonly node: string;
  readonly image: string;
  readonly status: Status;
  /** When the task reached its state. */
  readonly sinceMs: number;
  readonly error: string;
}

export interface AttentionItem extends Status {
  /** The node, service, stack or host. Empty for the cluster itself. */
  readonly subject: string;
  readonly reason: string;
  /** The segments of the path at which the problem is diagnosed. */
  readonly path: readonly string[];
}

// Maps the IDs, digests and addresses in the recordings to those of the live daemon.

import type { ApiClient } from "../../support/servers/api-client.ts";
import { type Exchange, callOf, jsonValues } from "./recordings.ts";

interface Thing {
  readonly Id?: string;
  readonly ID?: string;
  readonly Name?: string;
  readonly Names?: readonly string[];
  readonly ServiceID?: string;
  readonly Slot?: number;
  readonly ManagerStatus?: { readonly Leader?: boolean };
  readonly Descriptor?: { readonly digest: string };
}

const ID_IN_PATH = /\/([0-9a-f]{64}|[0-9a-z]{25}|[0-9a-f]{12})\b/;

export class Names {
  readonly #ours = new Map<string | RegExp, string>();
  readonly #recorded: readonly { readonly kind: string; readonly thing: Thing }[];

  constructor(exchanges: readonly Exchange[]) {
    this.#recorded = exchanges.flatMap((exchange) => {
      const kind = /^GET \/(containers|networks|nodes|tasks)/.exec(callOf(exchange))?.[1];
      return kind === undefined
        ? []
        : jsonValues(exchange.resBody)
            .flat()
            .map((thing) => ({ kind, thing: thing as Thing }));
    });
  }

  set(recorded: string | RegExp, ours: string): void {
    this.#ours.set(recorded, ours);
  }

  translate(text: string): string {
    return this.#ours.entries().reduce((all, [recorded, ours]) => all.replaceAll(recorded, ours), text);
  }

  /** Learns mappings from the recorded and live responses for the same object. */
  learn({ resBody }: Exchange, answer: Buffer): void {
    const [recorded, ours] = [resBody, answer.toString()].map((text) => idOf(jsonValues(text)[0]));
    if (recorded !== undefined && ours !== undefined) this.set(recorded, ours);
  }

  /** Maps an ID that came from a list or was typed, by finding the matching object in the live list. */
  async lookUp(exchange: Exchange, api: ApiClient): Promise<void> {
    const id = ID_IN_PATH.exec(callOf(exchange))?.[1];
    if (id === undefined || this.#ours.has(id)) return;
    const found = this.#recorded.find(({ thing }) => idOf(thing)?.startsWith(id));
    if (found === undefined) return;
    const ours = await api.ok<Thing[]>(
      found.kind === "containers" ? "GET /containers/json?all=1" : `GET /${found.kind}`,
    );
    this.set(id, idOf(ours.find((thing) => keyOf(thing) === this.translate(keyOf(found.thing)))) ?? id);
  }
}

function idOf(value: unknown): string | undefined {
  const thing = value as Thing | null | undefined;
  return thing?.Id ?? thing?.ID ?? thing?.Descriptor?.digest;
}

/** Identifies an object by name, a task by slot, and a node by whether it is the leader. */
function keyOf({ ManagerStatus, Name, Names: names, ServiceID, Slot }: Thing): string {
  return Name ?? names?.[0] ?? JSON.stringify([ServiceID, Slot, ManagerStatus?.Leader]);
}

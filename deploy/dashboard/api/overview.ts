// The views of the overview page.

import type { AttentionItem, NoParams, Tone, View } from "./common.ts";
import type { NodeRow } from "./nodes.ts";

export type Tile = readonly [name: string, tone: Tone, label: string];

export interface Tiles {
  /** By task ID, so that a patch for one task does not move the others. */
  readonly shown: Readonly<Record<string, Tile>>;
  /** The number of tasks beyond the limit. Those with problems are the last to be omitted. */
  readonly omitted: number;
}

export interface Attention {
  /** Worst first. */
  readonly items: readonly AttentionItem[];
  readonly omitted: number;
  /** What could not be checked. */
  readonly unknown: readonly string[];
}

export interface Overview {
  readonly services: { readonly total: number; readonly jobs: number; readonly troubled: number };
  /** Counts the tasks that should run. */
  readonly tasks: { readonly running: number; readonly waiting: number };
  /** What the stored state shows. The page has this until the view "problems" arrives. */
  readonly attention: Omit<Attention, "unknown">;
  readonly nodes: readonly NodeRow[];
  /** By node ID. The empty ID has the tasks without a node. */
  readonly tiles: Readonly<Record<string, Tiles>>;
}

/** Whether each first step is done. */
export type Setup = Readonly<Record<"node" | "service" | "certificates" | "backups" | "alerts", boolean>>;

export interface OverviewViews {
  /** Null for a past time, and for users who cannot set up the cluster. */
  readonly setup: View<NoParams, Setup | null>;
  readonly problems: View<NoParams, Attention>;
  readonly overview: View<NoParams, Overview>;
}

// Edits that are not deployed yet. They outlast navigation and lost connections, but only in memory, because a file may
// hold secrets, and only until their user signs out. The browser asks before it unloads them.

import type { DeployAction } from "../../../api/stack-files.ts";
import { useStore, userStore } from "../../store.ts";

export interface Draft extends Omit<DeployAction, "kind" | "variables"> {
  /** The cluster has accepted it. It stays until it is deployed, so that a failed deploy can be corrected. */
  readonly isSent?: boolean;
}

const drafts = userStore<ReadonlyMap<string, Draft>>(new Map());

addEventListener("beforeunload", (event) => {
  if ([...drafts.get().values()].some(({ isSent }) => isSent !== true)) event.preventDefault();
});

/** By the path of their page. */
export function useDrafts(): ReadonlyMap<string, Draft> {
  return useStore(drafts);
}

export function setDraft(path: string, draft: Draft | undefined): void {
  const next = new Map(drafts.get());
  if (draft === undefined) next.delete(path);
  else next.set(path, draft);
  drafts.set(next);
}

/** Frees the page for the next new stack, by moving a draft that was sent to its own stack's editor. */
export function handOver(path: string): void {
  const draft = drafts.get().get(path);
  if (draft?.isSent !== true) return;
  const target = editorPath(draft.stack.trim());
  if (drafts.get().has(target)) return;
  setDraft(path, undefined);
  setDraft(target, { ...draft, replaces: 0 });
}

export function editorPath(stack: string, version = 0): string {
  return `/deploy?stack=${encodeURIComponent(stack)}${version === 0 ? "" : `&version=${version}`}`;
}

// The URL holds all state that identifies a view. The parameter `at` is a past time, and links carry it along.

import type { ComponentChildren, VNode } from "preact";
import { Store, useStore } from "./store.ts";

const current = new Store(new URL(location.href));
addEventListener("popstate", () => current.set(new URL(location.href)));

export function useUrl(): URL {
  return useStore(current);
}

/** Builds a path from text: pathOf("services", name). */
export function pathOf(...segments: readonly string[]): string {
  return `/${segments.map(encodeURIComponent).join("/")}`;
}

function resolve(to: string): URL {
  const url = new URL(to, location.origin);
  const at = current.get().searchParams.get("at");
  if (at !== null && !url.searchParams.has("at")) url.searchParams.set("at", at);
  return url;
}

export function navigate(to: string): void {
  const url = resolve(to);
  history.pushState(null, "", url);
  current.set(url);
}

/** Setting a parameter adds no history entry, and the empty string removes it. */
export function useQuery(name: string): readonly [string, (value: string) => void] {
  const set = (value: string): void => {
    const url = new URL(current.get());
    if (value === "") url.searchParams.delete(name);
    else url.searchParams.set(name, value);
    history.replaceState(null, "", url);
    current.set(url);
  };
  return [useUrl().searchParams.get(name) ?? "", set];
}

/** The time that the page shows, from an ISO 8601 timestamp. Undefined for the present. */
export function usePastTime(): number | undefined {
  const atMs = Date.parse(useQuery("at")[0]);
  return Number.isNaN(atMs) ? undefined : atMs;
}

export interface LinkProps {
  readonly to: string;
  readonly class?: string | undefined;
  readonly title?: string | undefined;
  readonly tabIndex?: number | undefined;
  readonly "aria-label"?: string | undefined;
  readonly "aria-current"?: "page" | undefined;
  readonly children?: ComponentChildren;
}

export function Link({ to, ...props }: LinkProps): VNode {
  // Parsing URLs is slow on a page with thousands of links.
  const href = current.get().searchParams.has("at") ? resolve(to).href.slice(location.origin.length) : to;
  const follow = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(to);
  };
  return <a {...props} href={href} onClick={follow} />;
}

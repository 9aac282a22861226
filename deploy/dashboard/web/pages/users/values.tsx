// The values that both the list of users and a user's page show.

import "./users.css";
import type { VNode } from "preact";
import { Time, useNow } from "../../ui/time.tsx";

/** Returns undefined for an empty list. */
export function entries(list: string = ""): VNode | undefined {
  return list === "" ? undefined : <div class="user-entries">{list}</div>;
}

export function Expiry({ atMs }: { readonly atMs: number }): VNode {
  const isFuture = atMs > useNow();
  if (atMs === 0) return <span class="muted">None</span>;
  return (
    <>
      {isFuture ? "Expires" : "Expired"} <Time atMs={atMs} isFuture={isFuture} />
    </>
  );
}

// The cluster at the chosen time, and what has changed since.

import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { ClusterSummary } from "../../../api/timeline.ts";
import { useIsConnected, useView } from "../../connection/calls.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { timeText } from "../../ui/time.tsx";
import { useRequest } from "../resources/request.ts";
import { Phrases } from "./phrases.tsx";

export function ClusterThen({ atMs }: { readonly atMs: number }): VNode {
  const view = useView("clusterSummary", {});
  const shownMs = view.value?.atMs;
  const time = shownMs !== undefined && view.error === undefined && (
    <span class="muted">{shownMs === atMs ? timeText(atMs) : "Loading…"}</span>
  );
  return (
    <div class="columns">
      <Card title="The cluster then" actions={time}>
        <Loaded view={view.error === undefined ? view : { error: view.error }}>
          {(summary) => <Summary {...summary} />}
        </Loaded>
      </Card>
      <ChangesSince atMs={atMs} />
    </div>
  );
}

function Summary({ nodes, services }: ClusterSummary): VNode {
  return (
    <div class="then" role="group" aria-label="Services and nodes" tabIndex={0}>
      <h3>Services</h3>
      {services.length === 0 && <p class="muted">There were no services.</p>}
      <ul class="then-services" aria-label="Services then">
        {services.map(({ image, name, replicas }) => (
          <li key={name}>
            <Link to={pathOf("services", name)}>{name}</Link> <code class="muted">{image}</code> <Badge {...replicas} />
          </li>
        ))}
      </ul>
      <h3>Nodes</h3>
      <ul class="then-nodes" aria-label="Nodes then">
        {nodes.map(({ id, name, status }) => (
          <li key={id}>
            <Link to={pathOf("nodes", id)}>{name}</Link> <Badge {...status} />
          </li>
        ))}
      </ul>
    </div>
  );
}

/** Comparing replays all history since then, so it is not repeated as the cluster changes. */
function ChangesSince({ atMs }: { readonly atMs: number }): VNode {
  const request = useRequest("changes");
  const isConnected = useIsConnected();
  const load = (): void => request.run({ since: new Date(atMs).toISOString() });
  useEffect(() => {
    if (isConnected) load();
  }, [atMs, isConnected]);
  const refresh = (
    <button type="button" class="small" onClick={load}>
      Refresh
    </button>
  );
  return (
    <Card title="Changed since then" actions={refresh}>
      <Loaded view={request}>
        {({ changes, omitted }) => (
          <div class="then" role="group" aria-label="Changes" tabIndex={0}>
            {changes.length === 0 && <p class="muted">Nothing has changed.</p>}
            <ul class="then-changes">
              {changes.map(({ authors, details, id, summary }) => (
                <li key={id}>
                  <Phrases phrases={summary} />{" "}
                  {authors.length > 0 && <span class="muted">by {authors.join(", ")}</span>}
                  {details.length > 0 && <code class="muted">{details.join("\n")}</code>}
                </li>
              ))}
            </ul>
            {omitted > 0 && (
              <p class="muted">
                {omitted} more objects changed. <code>tsswarm diff --since {new Date(atMs).toISOString()}</code> lists
                all.
              </p>
            )}
          </div>
        )}
      </Loaded>
    </Card>
  );
}

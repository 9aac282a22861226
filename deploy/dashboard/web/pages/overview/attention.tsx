// The list of problems, each with its reason and a link to where it is diagnosed.

import "./overview.css";
import type { VNode } from "preact";
import { shortList } from "../../../../../proto/base/text.ts";
import type { AttentionItem } from "../../../api/common.ts";
import type { Overview } from "../../../api/overview.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Icon } from "../../ui/icon.tsx";
import { Card } from "../../ui/layout.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import type { Health } from "../nodes/node-state.tsx";

const FIRST_ITEMS = 6;

export function Attention({ health, overview }: { readonly overview: Overview; readonly health: Health }): VNode {
  const [expanded, setExpanded] = useQuery("attention");
  const { value: checked } = useView("problems", {});
  const { items, omitted } = checked ?? overview.attention;
  if (items.length === 0) return <AllClear health={health} unknown={checked?.unknown} />;
  const shown = expanded === "" ? items.slice(0, FIRST_ITEMS) : items;
  const total = items.length + omitted;
  return (
    <Card title="Needs attention" actions={<span class="overview-count">{total}</span>} isFlush>
      <AttentionList items={shown} />
      {items.length > FIRST_ITEMS && (
        <div class="table-more">
          Showing {shown.length} of {total}
          <button type="button" class="small" onClick={() => setExpanded(expanded === "" ? "all" : "")}>
            {expanded === "" ? "Show more" : "Show fewer"}
          </button>
        </div>
      )}
    </Card>
  );
}

function AllClear({
  health,
  unknown,
}: {
  readonly health: Health;
  readonly unknown: readonly string[] | undefined;
}): VNode {
  if (health === "unknown")
    return <Notice tone="warning">The last known state has no problems, but the managers could not be checked.</Notice>;
  if (unknown === undefined) return <Notice tone="neutral">Checking the managers…</Notice>;
  if (unknown.length > 0)
    return (
      <Notice tone="warning">No problem was found, but these did not answer: {shortList(unknown, FIRST_ITEMS)}.</Notice>
    );
  return (
    <div class="card overview-clear tone-ok" role="status">
      <Icon name="ok" />
      <strong>Nothing needs attention</strong>
      <span class="muted">No node is down, and no service is failing or blocked.</span>
    </div>
  );
}

export function AttentionList({ items }: { readonly items: readonly AttentionItem[] }): VNode {
  return (
    <ul class="overview-attention">
      {items.map(({ label, path, reason, subject, tone }) => (
        <li key={[label, ...path, subject || reason].join("/")}>
          <Link to={pathOf(...path)}>
            <span>
              <Badge tone={tone} label={label} />
            </span>
            <strong>{subject || "Cluster"}</strong>
            <span class="muted">{reason}</span>
            <Icon name="down" />
          </Link>
        </li>
      ))}
    </ul>
  );
}

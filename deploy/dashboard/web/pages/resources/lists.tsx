// Short lists within a table cell.

import "./resources.css";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Link, pathOf } from "../../router.tsx";
import { Notice } from "../../ui/status.tsx";

const SERVICES_SHOWN = 8;
const WARNINGS_SHOWN = 5;

export function ServiceLinks({ names }: { readonly names: readonly string[] }): VNode {
  const [count, setCount] = useState(SERVICES_SHOWN);
  if (names.length === 0) return <span class="muted">No service</span>;
  return (
    <span class="resource-list">
      {names.slice(0, count).map((name) => (
        <Link key={name} to={pathOf("services", name)}>
          {name}
        </Link>
      ))}
      {names.length > count && (
        <button type="button" class="small" onClick={() => setCount(Infinity)}>
          {names.length - count} more
        </button>
      )}
    </span>
  );
}

export function Tags({ texts }: { readonly texts: readonly string[] }): VNode | null {
  if (texts.length === 0) return null;
  return (
    <span class="resource-list">
      {texts.map((text) => (
        <span key={text} class="tag">
          {text}
        </span>
      ))}
    </span>
  );
}

export function Warnings({ texts }: { readonly texts: readonly string[] }): VNode | null {
  const [count, setCount] = useState(WARNINGS_SHOWN);
  if (texts.length === 0) return null;
  const more = texts.length > count && (
    <button type="button" class="small" onClick={() => setCount(Infinity)}>
      {texts.length - count} more
    </button>
  );
  return (
    <Notice tone="warning" action={more}>
      {texts.slice(0, count).join("\n")}
    </Notice>
  );
}

// The structure of a page: its heading, tabs, cards and lists of properties.

import type { ComponentChildren, VNode } from "preact";
import { useEffect } from "preact/hooks";
import { Link } from "../router.tsx";

export interface Destination {
  readonly label: string;
  readonly to: string;
}

export interface PageProps {
  readonly title: string;
  readonly parents?: readonly Destination[] | undefined;
  /** Next to the title, such as a badge. */
  readonly status?: ComponentChildren;
  readonly actions?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function Page({ actions, children, parents = [], status, title }: PageProps): VNode {
  useEffect(() => void (document.title = `${title} · tsswarm`), [title]);
  return (
    <div class="page">
      <header class="page-header">
        {parents.length > 0 && (
          <nav class="breadcrumbs" aria-label="Breadcrumbs">
            {parents.map(({ label, to }) => (
              <Link key={to} to={to}>
                {label}
              </Link>
            ))}
          </nav>
        )}
        <h1>{title}</h1>
        {status}
        <div class="actions">{actions}</div>
      </header>
      {children}
    </div>
  );
}

/** Each tab is a URL. `current` is the `to` of the selected one. */
export function Tabs({ current, tabs }: { readonly current: string; readonly tabs: readonly Destination[] }): VNode {
  return (
    <nav class="tabs" aria-label="Sections">
      {tabs.map(({ label, to }) => (
        <Link key={to} to={to} aria-current={to === current ? "page" : undefined}>
          {label}
        </Link>
      ))}
    </nav>
  );
}

export interface CardProps {
  readonly title?: string | undefined;
  readonly actions?: ComponentChildren;
  /** The content reaches the edges, as a table does. */
  readonly isFlush?: boolean;
  readonly children?: ComponentChildren;
}

export function Card({ actions, children, isFlush = false, title }: CardProps): VNode {
  return (
    <section class="card" aria-label={title}>
      {title !== undefined && (
        <header>
          <h2>{title}</h2>
          <div class="actions">{actions}</div>
        </header>
      )}
      {isFlush ? children : <div class="card-body">{children}</div>}
    </section>
  );
}

export interface PropertiesProps {
  /** Entries whose value is undefined, false or empty are omitted. */
  readonly items: readonly (readonly [string, ComponentChildren])[];
  readonly class?: string;
}

export function Properties({ class: layout = "properties", items }: PropertiesProps): VNode {
  return (
    <dl class={layout}>
      {items
        .filter(([, value]) => value !== undefined && value !== false && value !== "")
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

// The list of users.

import type { VNode } from "preact";
import { type UserRow, entriesIn } from "../../../api/users.ts";
import { ActionButton } from "../../actions/button.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Search, matches } from "../../ui/filters.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { PresentOnly } from "../../ui/present-only.tsx";
import { Empty, Loaded, NoMatch } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { UserForm } from "./form.tsx";
import { Expiry, entries } from "./values.tsx";

const COLUMNS: readonly Column<UserRow>[] = [
  {
    title: "User",
    cell: ({ isSelf, name }) => (
      <>
        <Link to={pathOf("users", name)}>{name}</Link> {isSelf && <span class="tag">you</span>}
      </>
    ),
  },
  { title: "Status", cell: ({ status }) => <Badge {...status} /> },
  { title: "Role", class: "nowrap", cell: ({ settings }) => settings.role },
  { title: "Stacks", cell: ({ settings }) => entriesIn(settings.stack).join(", ") },
  { title: "Single sign-on", cell: ({ settings }) => entries(settings.sso) },
  { title: "Context file", cell: ({ expiresAtMs }) => <Expiry atMs={expiresAtMs} /> },
];

export function UsersPage(): VNode {
  const view = useView("users", {}, { isLive: true });
  const [query] = useQuery("q");
  const isShown = ({ name, settings: { role = "", sso = "", stack = "" }, status }: UserRow): boolean =>
    matches(query, [name, role, sso, stack, status.label]);
  return (
    <Page
      title="Users"
      actions={
        <ActionButton
          kind="user-create"
          class="primary"
          title="Add a user"
          confirm="Add user"
          form={(frame) => <UserForm frame={frame} />}
        />
      }
    >
      <PresentOnly />
      <Loaded view={view}>
        {({ isComplete, rows }) => (
          <>
            <div class="toolbar">
              {isComplete ? (
                <Search label="Search name, role, stack or email" />
              ) : (
                <p class="muted">Only admins see other users.</p>
              )}
            </div>
            <Card isFlush>
              <Table
                label="Users"
                columns={COLUMNS}
                rows={rows.filter(isShown)}
                keyOf={({ name }) => name}
                empty={
                  rows.length > 0 ? (
                    <NoMatch />
                  ) : (
                    <Empty icon="user" title="No users yet">
                      Add a user to give a colleague or a CI job access without root.
                    </Empty>
                  )
                }
              />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

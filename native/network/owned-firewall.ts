// The message about a host firewall table that only its owner may change, shared by the daemon's log and `tsswarm
// doctor`.

/** Describes the problem and its fix. `table` is the nftables table name. */
export function ownedFirewallMessage(table: string): string {
  const fix =
    table === "firewalld"
      ? "set NftablesTableOwner=no in /etc/firewalld/firewalld.conf, then: systemctl restart firewalld"
      : "configure that firewall to accept forwarded traffic from and to the interfaces tsswarm0, tsm0 and tsd*";
  return `nftables table ${table} is owned by the host's firewall and cannot be modified, so container traffic that it drops stays blocked: ${fix}`;
}

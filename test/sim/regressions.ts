// Seeds that once failed, each with the bug that it found. They run before all others. After a change to the simulator,
// a seed may no longer reach the same situation.

export const REGRESSIONS: readonly number[] = [
  // A snapshot that did not fit on a full disk was rejected with the raw disk error.
  43, 74,
  // The same happened when opening a log on a full or failing disk.
  61, 66,
  // Proposals that waited for a last fraction of a millisecond hung, because a slow machine's clock rounds.
  4, 24,
  // A snapshot whose sender lost power blocked all later ones (a bug in the simulated network).
  685,
  // A network was removed after a service left it but before its virtual IP was released.
  953,
  // A service rolled back to a port that another had taken, and users could not fix it (a bug in the simulated users).
  1576,
  // A running replacement had to move again before the task that it replaced was stopped.
  1934,
  // A new manager ignored later leaders if its first leader died before sending the membership.
  172,
];

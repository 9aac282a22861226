# A minimal web server for the example. Each GET / adds a row to PostgreSQL and returns the number of rows.
use strict;
use warnings;
use IO::Socket::INET;

open my $secret, "<", "/run/secrets/db_password" or die "cannot read the password: $!";
chomp($ENV{PGPASSWORD} = <$secret>);

my $sql = "SET client_min_messages = warning; CREATE TABLE IF NOT EXISTS visits (at timestamptz DEFAULT now());"
  . "INSERT INTO visits DEFAULT VALUES; SELECT count(*) FROM visits";

sub respond {
  my ($request) = @_;
  return ("404 Not Found", "not found\n") unless $request =~ m{^GET / };
  my $count = `psql -qAt -c '$sql'`;
  return $? == 0 ? ("200 OK", "visits: $count") : ("503 Service Unavailable", "database unavailable\n");
}

my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 128, ReuseAddr => 1) or die "cannot listen: $!";
$SIG{CHLD} = "IGNORE";
while (1) {
  my $client = $server->accept or next;
  next if fork // 1;
  # One child process per connection, killed after 10 seconds.
  $SIG{CHLD} = "DEFAULT";
  alarm 10;
  my $request = do { local $/ = "\r\n\r\n"; <$client> } // exit;
  my ($status, $body) = respond($request);
  print $client "HTTP/1.0 $status\r\nContent-Type: text/plain\r\n\r\n$body";
  exit;
}

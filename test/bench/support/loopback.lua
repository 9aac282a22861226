-- Makes wrk connect to the loopback address, whatever the URL's host.
function wrk.resolve(_, port)
  wrk.addrs = wrk.lookup("127.0.0.1", port)
end

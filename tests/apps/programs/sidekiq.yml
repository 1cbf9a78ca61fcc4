# Look for scheduled jobs soon. Sidekiq otherwise first waits for 10 s.
:poll_interval_average: 1

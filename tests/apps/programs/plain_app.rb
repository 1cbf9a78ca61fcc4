# Ruby's client without a framework, for bench/measure/outages.py: `load` or `worker`.
require "redis"

CLIENT = Redis.new(url: "#{ENV.fetch("APP_URL")}/14")
JOURNAL = File.open("#{ENV.fetch("APP_DIR")}/journal", "a").tap { |file| file.sync = true }
PAUSE_S = 0.05

def note(event, key, value = "") = JOURNAL.write("#{event} #{Process.pid} #{key} #{value}\n")

def step(i)
  key = "#{Process.pid}-#{i}"
  note("try", key)
  i.odd? ? CLIENT.lpush("jobs", key) : CLIENT.hincrby("writes", key, 1)
  note("ok", key)
rescue Redis::BaseError, SystemCallError => error
  note("error", key, error.class)
ensure
  sleep(PAUSE_S)
end

(0..).each { |i| step(i) } if ARGV[0] == "load"
loop do
  _, job = CLIENT.brpop("jobs", timeout: 2)
  note("ran", job) if job
rescue Redis::BaseError, SystemCallError
  sleep(PAUSE_S)
end

# Sidekiq: the application of the worker. As a program: `load`, `tour`, `fill N` or `schedule`.
require "sidekiq"
require "sidekiq/api"

URL = ENV["APP_URL"] # of a gateway; nil: the program connects to NODES
NODES = ENV.fetch("APP_NODES", "").split(",").map { |node| node.split(":") }
DIR = ENV.fetch("APP_DIR")
JOURNAL = File.open("#{DIR}/journal", "a").tap { |file| file.sync = true }
PAUSE_S = 0.05
BACKLOG_PAUSE_S = 1

redis = {url: "redis://concordkv/1", role: :master, network_timeout: 20,
         sentinels: NODES.map { |host, port| {host: host, port: port.to_i} }}
redis = {url: "#{URL}/1"} if URL
redis[:network_timeout] = Integer(ENV["APP_TIMEOUT_S"]) if ENV["APP_TIMEOUT_S"]
Sidekiq.configure_server { |config| config.redis = redis }
Sidekiq.configure_client { |config| config.redis = redis }
Sidekiq.logger.level = Logger::WARN
Redis.silence_deprecations = true if defined?(Redis) # of Sidekiq 6

def note(event, key, value = "")
  JOURNAL.write("#{event} #{Thread.current.native_thread_id} #{key} #{value.split.join(" ")}\n")
end

def state = File.readlink("#{DIR}/state")

class Job
  include Sidekiq::Worker

  def perform(number)
    name = state
    if name.start_with?("hold")
      note("hold", name)
      sleep(PAUSE_S) while state == name
    end
    note("ran", number)
  end
end

class Padded
  include Sidekiq::Worker

  def perform(number, _padding) = note("ran", number)
end

# Fails when it first runs, and so passes through the sets of scheduled jobs and of retries.
class Retried
  include Sidekiq::Worker
  sidekiq_retry_in { 3600 }

  def perform(path)
    first = !File.exist?(path)
    File.write(path, first ? "failed" : "done")
    raise "the first run fails" if first
  end
end

def tour
  path = "#{DIR}/tour-#{Process.pid}"
  id = Retried.perform_in(0.1, path)
  sleep(PAUSE_S) until (entry = Sidekiq::RetrySet.new.find_job(id))
  entry.retry
  sleep(PAUSE_S) until File.read(path) == "done"
  sleep(PAUSE_S) until Sidekiq::Stats.new.processes_size >= 1
end

def produce
  (ENV["APP_FIRST_JOB"].to_i..).each do |number|
    sleep(BACKLOG_PAUSE_S) if File.exist?("#{DIR}/backlog")
    note("try", number)
    begin
      note(Job.perform_async(number) ? "ok" : "no", number)
    rescue => error
      note("error", number, "#{error.class}: #{error.message}")
    end
    sleep(PAUSE_S)
  end
end

def fill(n_jobs)
  n_jobs.times.each_slice(1000) do |numbers|
    Sidekiq::Client.push_bulk("class" => Job, "args" => numbers.zip)
  end
end

# Schedule jobs until the memory is full.
def schedule
  (0..).each do |number|
    Padded.perform_in(1, number, "x" * 4000)
    note("ok", number)
  end
rescue => error
  raise unless error.message.start_with?("OOM")
end

if $PROGRAM_NAME == __FILE__
  case ARGV[0]
  when "tour" then tour
  when "fill" then fill(Integer(ARGV[1]))
  when "schedule" then schedule
  else produce
  end
end

# An application as such files are commonly written. It knows nothing of ConcordKV.
services:
  redis:
    image: concordkv-test-sidekiq
    restart: unless-stopped
    command: redis-server --appendonly yes --requirepass sesame
    healthcheck:
      test: ["CMD-SHELL", "redis-cli -a sesame ping | grep PONG"]
      interval: 1s
      retries: 120
    volumes: ["redis:/data"]

  worker:
    image: concordkv-test-sidekiq
    command: sidekiq -r /app/sidekiq_app.rb -c 5
    environment:
      APP_URL: redis://:sesame@redis:6379
      APP_DIR: /app
      APP_TIMEOUT_S: 35
    volumes: [".:/app"]
    depends_on:
      redis:
        condition: service_healthy

volumes:
  redis:
